namespace KvStore.Grpc.Client;

/// <summary>
/// Connects to whichever server answers first. A slow network and a dead address look alike, so an attempt that
/// stalls is kept, and further attempts run beside it (ADR 0042):
/// <list type="bullet">
/// <item>The next server is dialled after a head start, or at once after a failure.</item>
/// <item>A server whose newest attempt stalls in one step is dialled again, because it may be back up.</item>
/// <item>A server that has failed is dialled again while others are still being tried.</item>
/// </list>
/// The race ends with the first success, when every server has failed, or at its time limit. Run it once.
/// </summary>
/// <param name="targets">The number of servers.</param>
/// <param name="dial">Makes one attempt, and reports its steps (such as DNS, TCP and TLS).</param>
/// <param name="options">Gives the clock, the time limit, and the time after which a step counts as stalled.</param>
internal sealed class DialRace<T>(
    int targets,
    Func<DialAttempt, CancellationToken, Task<T>> dial,
    GrpcChannelOptions options
)
{
    /// <summary>The most concurrent attempts per server. Without a timeout, they would pile up.</summary>
    private const int AttemptsMax = 8;

    private readonly long _started = options.Time.GetTimestamp();
    private readonly TimeSpan _stallTime = TimeSpan.FromMilliseconds(
        Math.Max(1, LongTimes.Pause(options.RedialAfter).TotalMilliseconds)
    );

    /// <summary>The running attempts, oldest first.</summary>
    private readonly List<Running> _running = [];

    /// <summary>For each server: when it was last dialled, failed or was reported as stalled.</summary>
    private readonly TimeSpan[] _lastEvent = new TimeSpan[targets];
    private readonly HashSet<int> _failed = [];
    private int _begun;
    private TimeSpan _nextTargetDue;

    /// <summary>How long to dial a server before also dialling the next. The default is from RFC 8305.</summary>
    public TimeSpan HeadStart { get; init; } = AddressRace.HeadStart;

    /// <summary>Closes the result of an attempt that has succeeded too late.</summary>
    public required Action<T> Discard { get; init; }

    /// <summary>Called each time a server has made no progress for a while. The race goes on.</summary>
    public Action<SlowDialException>? OnStalled { get; init; }

    private TimeSpan Now => options.Time.GetElapsedTime(_started);

    /// <summary>Throws the last failure, or <see cref="SlowDialException"/> at the time limit.</summary>
    public async Task<T> RunAsync(CancellationToken cancellationToken)
    {
        using var timer = new CancellationTokenSource(LongTimes.Limit(options.ConnectTimeout), options.Time);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timer.Token);
        try
        {
            while (true)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var pause = StartDueAttempts();
                var anyEnded = Task.WhenAny(_running.Select(static running => running.Result));
                await Waits.AtMostAsync(anyEnded, pause, options.Time, ending.Token).ConfigureAwait(false);
                if (TakeDecision() is { } decision)
                    return await decision.ConfigureAwait(false);
                if (timer.IsCancellationRequested && _running.MaxBy(static each => each.Attempt.Step) is { } furthest)
                    throw furthest.Attempt.TooSlow();
            }
        }
        finally
        {
            Abandon(static _ => true);
        }
    }

    /// <summary>
    /// Starts the due attempts, and returns the time until the next is due. Afterwards at least one is running.
    /// </summary>
    private TimeSpan StartDueAttempts()
    {
        if (_begun < targets && Now >= _nextTargetDue)
        {
            _nextTargetDue = Now + HeadStart;
            Start(_begun++);
        }

        var pause = _begun < targets ? _nextTargetDue - Now : _stallTime;
        for (var target = 0; target < _begun; target++)
        {
            if (TimeUntilDue(target) <= TimeSpan.Zero)
                Redial(target);
            var untilDue = TimeUntilDue(target);
            if (untilDue < pause)
                pause = untilDue;
        }

        return TimeSpan.FromMilliseconds(Math.Max(1, Math.Ceiling(pause.TotalMilliseconds)));
    }

    private TimeSpan TimeUntilDue(int target)
    {
        var sinceEvent = Now - _lastEvent[target];
        if (NewestOf(target) is not { } newest)
            return _stallTime / 2 - sinceEvent;
        var inStep = newest.TimeInStep;
        return _stallTime - (inStep < sinceEvent ? inStep : sinceEvent);
    }

    private void Redial(int target)
    {
        _lastEvent[target] = Now;
        if (NewestOf(target) is { } stalled)
        {
            OnStalled?.Invoke(stalled.TooSlow());
            // Start no further attempt if this one stalls on the certificate files or the DNS lookup: the new one would
            // wait for the same thing.
            if (stalled.Step < DialStep.Connect)
                return;
        }

        // At the limit, drop the second-oldest attempt, so that the oldest gets the full timeout.
        var others = _running.FindAll(running => running.Attempt.Target == target);
        if (others.Count >= AttemptsMax)
            Abandon(running => running == others[1]);
        Start(target);
    }

    private void Start(int target)
    {
        _lastEvent[target] = Now;
        var attempt = new DialAttempt(target, options.Time);
        var ending = new CancellationTokenSource();
        _running.Add(new Running(attempt, dial(attempt, ending.Token), ending));
    }

    /// <summary>Removes the attempts that have ended. Returns the one that decides the race, or null.</summary>
    private Task<T>? TakeDecision()
    {
        while (
            (
                _running.Find(static running => running.Result.IsCompletedSuccessfully)
                ?? _running.Find(static running => running.Result.IsCompleted)
            )
                is { } ended
        )
        {
            _running.Remove(ended);
            ended.Ending.Dispose();
            if (ended.Result.IsCompletedSuccessfully)
                return ended.Result;
            _ = ended.Result.Exception; // observes the exception
            OnFailed(ended.Attempt);
            if (_failed.Count == targets)
                return ended.Result;
        }

        return null;
    }

    /// <summary>Marks the attempt's server as failed, unless another attempt to that server has got further.</summary>
    private void OnFailed(DialAttempt failed)
    {
        if (_running.Exists(other => other.Attempt.Target == failed.Target && other.Attempt.Step > failed.Step))
            return;
        Abandon(other => other.Attempt.Target == failed.Target);
        _failed.Add(failed.Target);
        _lastEvent[failed.Target] = Now;
        _nextTargetDue = TimeSpan.Zero;
    }

    private DialAttempt? NewestOf(int target) =>
        _running.FindLast(running => running.Attempt.Target == target)?.Attempt;

    private void Abandon(Predicate<Running> which)
    {
        foreach (var running in _running.FindAll(which))
        {
            _running.Remove(running);
            _ = DiscardAsync(running);
        }
    }

    private async Task DiscardAsync(Running running)
    {
        using var ending = running.Ending;
        await ending.CancelAsync().ConfigureAwait(false);
        await ((Task)running.Result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (running.Result.IsCompletedSuccessfully)
            Discard(await running.Result.ConfigureAwait(false));
    }

    private sealed record Running(DialAttempt Attempt, Task<T> Result, CancellationTokenSource Ending);
}
