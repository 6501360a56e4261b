using KvStore.Node;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// The size of the database in the status and the metrics. It is the size in use, except while NOSPACE is raised: then
/// it stays at its peak until a defragmentation, as etcd's file does. Maintenance jobs for etcd defragment and clear
/// the alarm only if they see unused space. The quota never counts that space. Thread-safe.
/// </summary>
public sealed class ReportedSize(IKvNode node, long savedPeakBytes)
{
    private readonly Lock _lock = new();
    private long _peakBytes = savedPeakBytes;
    private bool _wasRaised;

    /// <summary>The peak that a restart must keep, or zero.</summary>
    public long PeakBytes => Volatile.Read(ref _peakBytes);

    /// <summary>Brings the peak up to date, and returns the sizes.</summary>
    public (long TotalBytes, long InUseBytes) Observe()
    {
        lock (_lock)
        {
            var applied = node.Applied;
            var isRaised = applied.Alarms.Any(static alarm => alarm.Kind == AlarmKind.NoSpace);
            if (isRaised)
                _peakBytes = Math.Max(_peakBytes, applied.DatabaseBytes);
            // A saved peak stays until an alarm ends, because the replay of the log may not have reached the alarm yet.
            else if (_wasRaised)
                _peakBytes = 0;
            _wasRaised = isRaised;
            return (isRaised ? _peakBytes : applied.DatabaseBytes, applied.DatabaseBytes);
        }
    }

    internal void OnDefragmented()
    {
        lock (_lock)
            _peakBytes = 0;
        Observe();
    }
}
