using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Measures how long one part of a member has had work without progress. Owned by <see cref="Vitals"/>.
/// </summary>
/// <param name="options">The election timeout, and the allowance for each step.</param>
/// <param name="extraAllowance">Further time that this part always gets.</param>
internal sealed class StallTimer(NodeOptions options, TimeSpan extraAllowance)
{
    /// <summary>
    /// For so many election timeouts, a part that was late counts as slow, unless it does other work in time.
    /// </summary>
    private const int SlowTimeouts = 10;

    private (long Batches, long Steps) _last;
    private TimeSpan _still;
    private TimeSpan? _sinceLate;
    private bool _wasPromptSince;

    /// <summary>The time without progress, if that is too long.</summary>
    public TimeSpan? Stalled => _still - Allowance >= options.ElectionTimeout ? _still : null;

    /// <summary>
    /// True if the part is late, or was so recently. Late is half of stalled. So if all members wait for equally slow
    /// disks, the leader has heard that the others are slow before it finds itself sick.
    /// </summary>
    public bool IsSlow => _sinceLate < options.ElectionTimeout * (_wasPromptSince ? 1 : SlowTimeouts);

    private bool IsLate => _still - Allowance >= options.ElectionTimeout / 2;

    /// <summary>One call can follow many steps, and do work for each: a sort, or the write of a batch.</summary>
    private TimeSpan Allowance => extraAllowance + (options.StepAllowance * _last.Steps);

    public void Tick(TimeSpan passed, bool hasWork, (long Batches, long Steps) reading)
    {
        _wasPromptSince |= reading.Batches != _last.Batches && !IsLate;
        _still = hasWork && reading == _last ? _still + passed : TimeSpan.Zero;
        _last = reading;
        _sinceLate += passed;
        if (IsLate)
        {
            _sinceLate = TimeSpan.Zero;
            _wasPromptSince = false;
        }
        Check.That(Stalled is null || (hasWork && IsSlow), "only a part with work stalls, and it is slow before that");
    }
}
