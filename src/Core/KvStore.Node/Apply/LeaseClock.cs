using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The clock by which leases age on a leader. It stands still while renewals cannot be answered (N-11), so no lease
/// expires because the leader's disk hung, its process was stopped, or its quorum was silent. It never runs faster than
/// the process's clock (LS-1). Owned by the Apply lane.
/// </summary>
/// <remarks>
/// The clock runs only while it has credit, which <see cref="RenewalProbes"/> refill. The credit is capped, so the
/// clock never makes up for lost time.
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
