using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The time of leases on a leader. N-11: it stands still while renewals cannot be answered, so no lease ends because
/// the leader's disk hung, its process was stopped, or its quorum was silent. It never runs faster than the process's
/// clock (LS-1). Owned by the Apply lane.
/// </summary>
/// <remarks>
/// Running uses up credit, and <see cref="RenewalProbes"/> give it back. The credit has a limit, so lost time is not
/// made up for.
/// </remarks>
internal sealed class LeaseClock(NodeOptions options, Func<Instant> processClock)
{
    private TimeSpan _credit;
    private Instant _readAt = processClock();
    private Instant _now;

    public Instant Read()
    {
        var at = processClock();
        var passed = at - _readAt < _credit ? at - _readAt : _credit;
        _readAt = at;
        _credit -= passed;
        _now += passed;
        return _now;
    }

    public void Allow(TimeSpan time) =>
        _credit = _credit + time < options.LeaseClockCreditMax ? _credit + time : options.LeaseClockCreditMax;
}
