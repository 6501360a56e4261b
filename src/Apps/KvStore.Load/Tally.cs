using System.Collections.Concurrent;

namespace KvStore.Load;

/// <summary>
/// Counts the calls of one run. Calls before <see cref="Begin"/> belong to the warm-up and are not measured.
/// Thread-safe.
/// </summary>
internal sealed class Tally(TimeProvider time)
{
    /// <summary>Maximum length of the timeline: enough for a chart. Later calls count in its last second.</summary>
    private const int SecondsMax = 3600;

    private readonly LatencyRecorder _latencies = new();
    private readonly ConcurrentDictionary<string, long> _failures = new(StringComparer.Ordinal);
    private readonly long[] _timeline = new long[SecondsMax];
    private long _begin = long.MaxValue;
    private long _end = long.MaxValue;
    private long _done;
    private long _bytes;
    private long _total;
    private long _failedInWarmUp;
    private long _oldestGivenUp = long.MaxValue;

    /// <summary>The number of answered calls so far, including the warm-up.</summary>
    public long Total => Interlocked.Read(ref _total);

    /// <summary>The number of answered calls in the measured time so far.</summary>
    public long Done => Interlocked.Read(ref _done);

    /// <summary>Starts measuring calls that end from now on.</summary>
    public void Begin() => Volatile.Write(ref _begin, time.GetTimestamp());

    public void End() => Volatile.Write(ref _end, time.GetTimestamp());

    /// <param name="intended">When the call should have begun (<see cref="TimeProvider.GetTimestamp"/>).</param>
    /// <param name="bytes">The size of the answer.</param>
    /// <param name="count">The number of calls with this start and end.</param>
    public void Succeeded(long intended, long bytes, int count = 1)
    {
        var now = time.GetTimestamp();
        Interlocked.Add(ref _total, count);
        if (now < Volatile.Read(ref _begin) || now >= Volatile.Read(ref _end))
            return;
        Interlocked.Add(ref _done, count);
        Interlocked.Add(ref _bytes, bytes);
        _latencies.Record(time.GetElapsedTime(intended, now), count);
        CountSecond(now, count);
    }

    public void Failed(string reason)
    {
        var now = time.GetTimestamp();
        if (now < Volatile.Read(ref _begin))
            Interlocked.Increment(ref _failedInWarmUp);
        else if (now < Volatile.Read(ref _end))
            _failures.AddOrUpdate(reason, 1, static (_, count) => count + 1);
    }

    /// <summary>Records a call that had no answer at the end of the run.</summary>
    /// <param name="intended">When the call should have begun.</param>
    public void GivenUp(long intended)
    {
        for (var oldest = Volatile.Read(ref _oldestGivenUp); intended < oldest; )
        {
            var found = Interlocked.CompareExchange(ref _oldestGivenUp, intended, oldest);
            if (found == oldest)
                return;
            oldest = found;
        }
    }

    public LoadResult Result(string workload)
    {
        var end = Math.Min(_end, time.GetTimestamp());
        var seconds = time.GetElapsedTime(_begin, end).TotalSeconds;
        return new LoadResult
        {
            Workload = workload,
            Done = Done,
            DoneUnmeasured = Total - Done,
            FailedInWarmUp = Interlocked.Read(ref _failedInWarmUp),
            Seconds = seconds,
            BytesReceived = Interlocked.Read(ref _bytes),
            Latency = _latencies.Summarize(),
            UnansweredMicros = _oldestGivenUp < end ? time.GetElapsedTime(_oldestGivenUp, end).TotalMicroseconds : 0,
            // A run is always a little longer than planned. Ignore up to 0.1 s, so that the timeline gets no extra
            // second.
            Timeline = _timeline[..Math.Clamp((int)Math.Ceiling(seconds - 0.1), 1, SecondsMax)],
            Failures = new SortedDictionary<string, long>(_failures, StringComparer.Ordinal),
        };
    }

    private void CountSecond(long now, int count) =>
        Interlocked.Add(ref _timeline[(int)Math.Min((now - _begin) / time.TimestampFrequency, SecondsMax - 1)], count);
}
