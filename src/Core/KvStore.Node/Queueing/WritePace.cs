using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// A token bucket that holds a member's admissions to <see cref="PacedMoment.BytesPerSecondMax"/>. It counts time, not
/// bytes, because that limit changes. Not thread-safe.
/// </summary>
internal sealed class WritePace
{
    /// <summary>The depth of the bucket: unused time is kept this long, so that short bursts pass.</summary>
    private static readonly TimeSpan _creditMax = TimeSpan.FromMilliseconds(100);

    /// <summary>No write delays the next one longer, not even the largest at the lowest rate.</summary>
    private static readonly TimeSpan _delayMax = TimeSpan.FromMilliseconds(500);

    private Instant? _nextAt;

    /// <summary>How long the next write must still wait, or null if it is due.</summary>
    public TimeSpan? DelayAt(Instant now) => _nextAt > now ? _nextAt - now : null;

    public void OnAdmitted(long cost, PacedMoment moment)
    {
        if (moment.BytesPerSecondMax is not { } rate)
        {
            _nextAt = null;
            return;
        }

        var unused = (moment.Now - _nextAt) ?? _creditMax;
        var credit = unused < _creditMax ? unused : _creditMax;
        var delay = TimeSpan.FromSeconds((double)cost / rate) - credit;
        _nextAt = moment.Now + (delay < _delayMax ? delay : _delayMax);
    }
}
