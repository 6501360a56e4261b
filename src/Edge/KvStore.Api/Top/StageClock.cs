using KvStore.Protocol.Tops;

namespace KvStore.Api;

/// <summary>
/// Divides the time of a call into stages. It reads the clock once for each batch, each sync and each reply.
/// Thread-safe.
/// </summary>
public sealed class StageClock(TimeProvider time)
{
    /// <summary>
    /// How many recent log syncs are remembered. If more syncs than this happened during a call, the disk was not what
    /// the call waited for.
    /// </summary>
    private const int SyncsMax = 64;

    private readonly Lock _lock = new();
    private readonly (long Began, long Ended)[] _syncs = new (long, long)[SyncsMax];
    private int _nextSync;
    private long _batchBegan;
    private bool _batchHasEntries;

    /// <summary>Called when the Apply thread begins a batch, or adds entries to it.</summary>
    public void OnApplyStarted()
    {
        if (!_batchHasEntries)
            Volatile.Write(ref _batchBegan, time.GetTimestamp());
    }

    /// <summary>Notes that the batch has entries; only then will <see cref="OnApplied"/> be called.</summary>
    public void OnEntryApplied() => _batchHasEntries = true;

    /// <summary>Called when the Apply thread has sent the replies of its batch.</summary>
    public void OnApplied()
    {
        _batchHasEntries = false;
        Volatile.Write(ref _batchBegan, 0);
    }

    /// <summary>Call this right after a sync of the log has ended.</summary>
    public void OnSynced(TimeSpan took)
    {
        var now = time.GetTimestamp();
        lock (_lock)
        {
            _syncs[_nextSync] = (now - (long)Math.Round(took.TotalSeconds * time.TimestampFrequency), now);
            _nextSync = (_nextSync + 1) % SyncsMax;
        }
    }

    internal CallTimestamps OnReplied(CallTimestamps earlier, PendingCall call)
    {
        // A command that ends without its turn has spent all its time in the queue.
        var asked = call.WaitsSince is null ? call.Asked : time.GetTimestamp();
        return OnReplied(earlier.WithQueueTime(asked - call.Started), asked, call.IsCommand);
    }

    internal CallTimestamps OnReplied(CallTimestamps earlier, long asked, bool isCommand)
    {
        var now = time.GetTimestamp();
        var batch = Volatile.Read(ref _batchBegan);
        // For a command, all earlier time counts as the preparation stage: a login, for example, first reads and then
        // slowly checks the password. A wait in a queue between two reads counts as if it had come before the first.
        var firstAsked = isCommand || earlier.Asked == 0 ? asked : earlier.Asked + earlier.QueuedAfter;
        var applying = batch == 0 ? now : batch;
        return new CallTimestamps(firstAsked, isCommand ? applying : 0, now)
        {
            QueuedBefore = earlier.QueuedBefore + earlier.QueuedAfter,
        };
    }

    internal SlowCall Divide(long arrived, CallTimestamps timestamps, long ended)
    {
        ended = Math.Max(arrived, ended);
        var asked = Math.Clamp(timestamps.Asked, arrived, ended);
        var replied = Math.Clamp(timestamps.Replied, asked, ended);
        var applying = timestamps.Applying == 0 ? replied : Math.Clamp(timestamps.Applying, asked, replied);
        var synced = asked + (timestamps.Applying == 0 ? 0 : SyncTime(asked, applying));
        var queuedBefore = Math.Min(timestamps.QueuedBefore, asked - arrived);
        var queuedAfter = Math.Min(timestamps.QueuedAfter, ended - replied);
        return new SlowCall
        {
            ReceiveMicros = Micros(arrived, asked + queuedAfter),
            QueueMicros = Micros(0, queuedBefore + queuedAfter),
            DiskMicros = Micros(asked, synced),
            ConsensusMicros = Micros(synced, applying),
            ApplyMicros = Micros(applying, replied),
            AnswerMicros = Micros(replied + queuedAfter, ended),
        };
    }

    private long SyncTime(long from, long to)
    {
        long sum = 0;
        lock (_lock)
        {
            foreach (var (began, ended) in _syncs)
                sum += Math.Max(0, Math.Min(ended, to) - Math.Max(began, from));
        }

        return Math.Min(sum, to - from);
    }

    private long Micros(long from, long to) => time.GetElapsedTime(from, to).Ticks / TimeSpan.TicksPerMicrosecond;
}
