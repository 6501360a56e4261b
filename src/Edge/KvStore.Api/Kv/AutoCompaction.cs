using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using Microsoft.Extensions.Logging;

namespace KvStore.Api;

/// <summary>
/// Runs automatic compactions with the effective retention. The leader proposes each as an ordinary compaction, which
/// all members apply.
/// </summary>
public sealed class AutoCompaction(IKvNode node, NodeCalls calls, SettingsInForce settings, ApiOptions options)
{
    private readonly long _created = options.Time.GetTimestamp();
    private CompactionRetention _retention;
    private CompactionSchedule? _schedule;

    private TimeSpan Now => options.Time.GetElapsedTime(_created);

    /// <summary>A run after a failure continues the schedule, or it would first wait for a whole period.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        try
        {
            while (true)
            {
                var span = settings.Span;
                var change = span.End.Task;
                if (span.Retention != _retention)
                    Begin(span.Retention);
                if (_schedule is { } schedule)
                    await FollowAsync(schedule, change, stopping).ConfigureAwait(false);
                else
                    await change.WaitAsync(stopping).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    private void Begin(CompactionRetention retention)
    {
        _retention = retention;
        _schedule =
            retention.Revisions > 0 ? CompactionSchedule.ByRevision(retention.Revisions)
            : retention.Time > TimeSpan.Zero ? CompactionSchedule.ByTime(retention.Time, Now)
            : null;
        // Gives the schedule its first sample of the revision.
        _schedule?.Due(Now, Current(), isLeader: false);
    }

    /// <summary>Follows the schedule until the retention changes.</summary>
    private async Task FollowAsync(CompactionSchedule schedule, Task change, CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(schedule.Interval, options.Time);
        while (true)
        {
            await Task.WhenAny(change, timer.WaitForNextTickAsync(stopping).AsTask()).ConfigureAwait(false);
            stopping.ThrowIfCancellationRequested();
            if (change.IsCompleted)
                return;
            // The signal comes up to a tick late, and a retention that has ended must remove nothing more.
            if (settings.Retention != _retention)
                continue;
            var now = Now;
            if (schedule.Due(now, Current(), node.Status.IsLeader) is { } revision)
                await CompactAsync(schedule, revision, now).WaitAsync(stopping).ConfigureAwait(false);
        }
    }

    private async Task CompactAsync(CompactionSchedule schedule, Revision revision, TimeSpan now)
    {
        var started = options.Time.GetTimestamp();
        var request = new ByteWriter(16);
        request.WriteInt64Field(CompactionRequest.RevisionFieldNumber, revision.Value);
        var reply = await calls
            .ProposeWithoutUserAsync(call: null, CommandKind.Compaction, request.WrittenSpan)
            .ConfigureAwait(false);
        // "Already compacted" counts as done. After any other error, the next tick retries.
        if (reply.Error is not null && reply.Error != EtcdErrors.Compacted)
            return;
        schedule.Done(revision, now);
        if (reply.Error is null)
            schedule.LogCompleted(options.Logger, revision, options.Time.GetElapsedTime(started));
    }

    private Revision Current()
    {
        using var view = node.OpenView();
        return view.Current;
    }
}

/// <summary>
/// Decides when to compact and up to which revision, by etcd's rules. The caller asks once per <see cref="Interval"/>,
/// with the current time and revision.
/// </summary>
public abstract class CompactionSchedule
{
    /// <summary>The time between two calls of <see cref="Due"/>.</summary>
    public abstract TimeSpan Interval { get; }

    /// <summary>
    /// Keeps what was written within <paramref name="period"/>. Samples the revision ten times per period (per hour if
    /// the period is longer), and compacts to the oldest sample.
    /// </summary>
    public static CompactionSchedule ByTime(TimeSpan period, TimeSpan now) => new TimeSchedule(period, now);

    /// <summary>Keeps the last <paramref name="revisions"/>. Checks every five minutes.</summary>
    public static CompactionSchedule ByRevision(long revisions) => new RevisionSchedule(revisions);

    /// <summary>The revision to compact to now; null if no compaction is due.</summary>
    /// <param name="now">The time on a monotonic clock.</param>
    /// <param name="current">The store's current revision.</param>
    /// <param name="isLeader">
    /// Only the leader compacts. Followers sample revisions too, in case they become leader.
    /// </param>
    public abstract Revision? Due(TimeSpan now, Revision current, bool isLeader);

    /// <summary>Call this once the store is compacted to the revision, by this compaction or an earlier one.</summary>
    public abstract void Done(Revision revision, TimeSpan now);

    /// <summary>Logs etcd's line for a compaction by this kind of schedule.</summary>
    internal abstract void LogCompleted(ILogger logger, Revision revision, TimeSpan took);

    private sealed class TimeSchedule : CompactionSchedule
    {
        private const int SamplesPerPeriod = 10;

        private static readonly TimeSpan _longestPeriod = TimeSpan.FromHours(1);

        private readonly TimeSpan _retained;
        private readonly TimeSpan _period;
        private readonly Queue<Revision> _samples = new();
        private readonly int _samplesMax;
        private TimeSpan _wait;
        private TimeSpan _lastDone;
        private Revision _last;

        public TimeSchedule(TimeSpan period, TimeSpan now)
        {
            _retained = period;
            _period = period < _longestPeriod ? period : _longestPeriod;
            Interval = _period / SamplesPerPeriod;
            _samplesMax = (int)(period / Interval) + 1;
            // The first compaction waits for a whole period, because no data is old enough before.
            _wait = period;
            _lastDone = now;
        }

        public override TimeSpan Interval { get; }

        public override Revision? Due(TimeSpan now, Revision current, bool isLeader)
        {
            var oldest = _samples.Count > 0 ? _samples.Peek() : current;
            _samples.Enqueue(current);
            if (_samples.Count > _samplesMax)
                _samples.Dequeue();
            if (!isLeader || now - _lastDone < _wait || oldest == _last)
                return null;
            return oldest;
        }

        public override void Done(Revision revision, TimeSpan now)
        {
            _last = revision;
            _lastDone = now;
            _wait = _period;
        }

        internal override void LogCompleted(ILogger logger, Revision revision, TimeSpan took) =>
            logger.Info(
                "completed auto periodic compaction",
                ("revision", revision.Value),
                ("compact-period", _retained),
                ("took", took)
            );
    }

    private sealed class RevisionSchedule(long revisions) : CompactionSchedule
    {
        private Revision _last;

        public override TimeSpan Interval => TimeSpan.FromMinutes(5);

        public override Revision? Due(TimeSpan now, Revision current, bool isLeader)
        {
            var to = new Revision(current.Value - revisions);
            return isLeader && to > Revision.Zero && to != _last ? to : null;
        }

        public override void Done(Revision revision, TimeSpan now) => _last = revision;

        internal override void LogCompleted(ILogger logger, Revision revision, TimeSpan took) =>
            logger.Info(
                "completed auto revision compaction",
                ("revision", revision.Value),
                ("revision-compaction-retention", revisions),
                ("took", took)
            );
    }
}
