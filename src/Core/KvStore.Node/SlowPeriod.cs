using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The time since a member last kept up with its calls, and the work that it has done since, for
/// <see cref="LoadShedder"/>. One thread.
/// </summary>
/// <param name="began">The last tick at which the member kept up.</param>
/// <param name="rateBefore">The units of work that the member then did in a second.</param>
internal struct SlowPeriod(Instant began, double rateBefore)
{
    /// <summary>
    /// The rate is known once the ticks with results add up to this time. So a stall, in which few ticks have any, is
    /// not taken for an overload.
    /// </summary>
    private static readonly TimeSpan _workingTimeMin = TimeSpan.FromMilliseconds(300);

    private Instant? _firstResultAt;
    private TimeSpan _workingTime;
    private long _done;

    /// <summary>Counts a tick. The first results are left out, because it is not known when their work began.</summary>
    public void Add(Instant now, TimeSpan passed, long done)
    {
        if (done == 0)
            return;
        if (_firstResultAt is null)
        {
            _firstResultAt = now;
            return;
        }

        _workingTime += passed;
        _done += done;
    }

    /// <summary>True if the period has lasted for the limit, or if the work in flight alone needs longer.</summary>
    public readonly bool Outlasts(TimeSpan limit, Instant now, long inFlight)
    {
        if (now - began >= limit)
            return true;
        if (_firstResultAt is not { } first || _workingTime < _workingTimeMin)
            return false;
        var rate = Math.Max(rateBefore, _done / (now - first).TotalSeconds);
        return inFlight > limit.TotalSeconds * rate;
    }
}
