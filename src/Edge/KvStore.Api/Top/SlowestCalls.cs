using KvStore.Protocol.Tops;

namespace KvStore.Api;

/// <summary>
/// Keeps the slowest calls of each second, for the longest report window. Times are in TimeProvider's timestamp units.
/// Thread-safe.
/// </summary>
internal sealed class SlowestCalls(TimeProvider time)
{
    /// <summary>How many calls a report lists, and so how many are kept per second.</summary>
    private const int CallsMax = 10;

    private readonly Lock _lock = new();
    private readonly Queue<List<Entry>> _seconds = [];
    private List<Entry> _current = [];
    private long _currentEnd;
    private long _tookMin;

    /// <summary>Whether a call is slow enough to be added. Takes no lock.</summary>
    public bool Accepts(long ended, long took) =>
        ended >= Volatile.Read(ref _currentEnd) || took > Volatile.Read(ref _tookMin);

    public void Add(long ended, long took, SlowCall call)
    {
        lock (_lock)
        {
            if (ended >= _currentEnd)
            {
                _current = [];
                _seconds.Enqueue(_current);
                if (_seconds.Count > TopOptions.WindowSecondsMax + 1)
                    _seconds.Dequeue();
                Volatile.Write(ref _tookMin, 0);
                Volatile.Write(ref _currentEnd, ended + time.TimestampFrequency);
            }

            _current.Add(new Entry(ended, took, call));
            if (_current.Count <= CallsMax)
                return;
            _current.Sort(static (left, right) => right.Took.CompareTo(left.Took));
            _current.RemoveAt(CallsMax);
            Volatile.Write(ref _tookMin, _current[^1].Took);
        }
    }

    /// <summary>The slowest of the kept calls whose key has the prefix, the slowest first.</summary>
    public IEnumerable<SlowCall> Since(long from, ReadOnlyMemory<byte> prefix)
    {
        List<Entry> kept;
        lock (_lock)
            kept = [.. _seconds.SelectMany(static second => second).Where(entry => entry.Ended >= from)];
        return kept.Where(entry => entry.Call.Key.Span.StartsWith(prefix.Span))
            .OrderByDescending(static entry => entry.Took)
            .Take(CallsMax)
            .Select(static entry => entry.Call);
    }

    private sealed record Entry(long Ended, long Took, SlowCall Call);
}
