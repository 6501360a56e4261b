using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Estimates the bytes of the committed entries after an index, without reading the log. It samples the running total
/// at a limited number of indexes, and assumes that the entries between two samples have equal size. Owned by the
/// Consensus lane.
/// </summary>
internal sealed class LogSizes
{
    /// <summary>
    /// The maximum number of samples. With it, neighbouring samples are about a thousandth of the log apart.
    /// </summary>
    private const int SamplesMax = 2048;

    private const long StepBytesMin = 16 << 10;

    private readonly List<(LogIndex Index, long Total)> _samples = [(LogIndex.Zero, 0)];
    private (LogIndex Index, long Total) _last;
    private long _stepBytes = StepBytesMin;

    /// <summary>
    /// Call this for all committed entries, in order. <paramref name="first"/> is the first entry that the log still
    /// has.
    /// </summary>
    public void OnCommitted(IReadOnlyList<LogEntry> entries, LogIndex first)
    {
        for (var i = 0; i < entries.Count; i++)
        {
            var entry = entries[i];
            // After a start or a snapshot, the earlier entries are unknown.
            if (entry.Index != _last.Index.Next)
            {
                _samples.Clear();
                _samples.Add((entry.Index.Previous, _last.Total));
            }

            _last = (entry.Index, _last.Total + entry.Data.Length);
            if (_last.Total - _samples[^1].Total < _stepBytes)
                continue;
            _samples.Add(_last);
            if (_samples.Count == SamplesMax)
                Thin(first);
        }
    }

    public long BytesAfter(LogIndex index)
    {
        if (index >= _last.Index)
            return 0;
        var next = _samples.FindIndex(sample => sample.Index > index);
        // Entries before the first sample are assumed to have the average size of all later entries.
        var (from, to) = next switch
        {
            < 0 => (_samples[^1], _last),
            0 => (_samples[0], _last),
            _ => (_samples[next - 1], _samples[next]),
        };
        var entryBytes = (double)(to.Total - from.Total) / (to.Index - from.Index);
        return _last.Total - to.Total + (long)(entryBytes * (to.Index - index));
    }

    private void Thin(LogIndex first)
    {
        _samples.RemoveRange(0, Math.Max(_samples.FindLastIndex(sample => sample.Index < first), 0));
        _stepBytes = Math.Max((_last.Total - _samples[0].Total) / (SamplesMax / 2), StepBytesMin);
        var kept = 1;
        for (var i = 1; i < _samples.Count; i++)
        {
            if (_samples[i].Total - _samples[kept - 1].Total >= _stepBytes)
                _samples[kept++] = _samples[i];
        }

        _samples.RemoveRange(kept, _samples.Count - kept);
    }
}
