using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.Load;

/// <summary>Runs the clients of one workload. Use an instance for one run.</summary>
internal sealed class LoadRun(IWorkload workload, LoadPlan plan)
{
    /// <summary>
    /// A client waits this long after a failed call, so that it does not flood a server that refuses everything.
    /// </summary>
    private static readonly TimeSpan _failureBackoff = TimeSpan.FromMilliseconds(10);

    private long _started;
    private long _begun;
    private long _nextTurn;

    /// <summary>The counts so far. May be read during the run.</summary>
    public Tally Tally { get; } = new(plan.Time);

    /// <summary>Cancelling ends the run early. The result then covers the time until the cancellation.</summary>
    public async Task<LoadResult> RunAsync(CancellationToken cancellationToken)
    {
        await workload.PrepareAsync(plan, cancellationToken);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var abandoning = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        // Creating large values takes time, so create all clients before the clock starts and the first call is sent.
        var random = new Prng(plan.Seed);
        var callers = new ILoadClient[plan.Clients];
        for (var number = 0; number < callers.Length; number++)
            callers[number] = workload.ClientOf(number, plan, random.Fork());
        _nextTurn = _started = plan.Time.GetTimestamp();
        // Without a warm-up, start measuring before any client runs, so that the first call counts.
        var warmsUp = plan.Total is null && plan.WarmUp > TimeSpan.Zero;
        if (!warmsUp)
            Begin();
        var calls = plan.FinishesCalls ? abandoning.Token : ending.Token;
        var clients = callers.Select(
            (caller, number) =>
                Task.Run(
                    () => ClientAsync(number, caller, ending.Token, calls, cancellationToken),
                    CancellationToken.None
                )
        );
        var all = Task.WhenAll(clients);
        if (warmsUp)
        {
            await ElapsedAsync(plan.WarmUp, all, cancellationToken);
            Begin();
        }

        await ElapsedAsync(plan.Total is null ? plan.Duration : Timeout.InfiniteTimeSpan, all, cancellationToken);
        if (!plan.FinishesCalls)
            End();
        await ending.CancelAsync();
        await ElapsedAsync(plan.FinishTimeMax, all, cancellationToken);
        await abandoning.CancelAsync();
        await all;
        if (plan.FinishesCalls)
            End();
        return Tally.Result(workload.Name);
    }

    private void Begin()
    {
        plan.OnMeasuring?.Invoke(true);
        Tally.Begin();
    }

    private void End()
    {
        Tally.End();
        plan.OnMeasuring?.Invoke(false);
    }

    private async Task ElapsedAsync(TimeSpan time, Task clients, CancellationToken cancellationToken)
    {
        try
        {
            await clients.WaitAsync(time, plan.Time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // the planned time is over
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // the run was cancelled
        }
    }

    /// <param name="number">The client's index.</param>
    /// <param name="caller">The client.</param>
    /// <param name="ending">Once cancelled, no new call begins.</param>
    /// <param name="calls">Cancels running calls.</param>
    /// <param name="run">Cancels the run. The other two tokens follow it a moment later.</param>
    private async Task ClientAsync(
        int number,
        ILoadClient caller,
        CancellationToken ending,
        CancellationToken calls,
        CancellationToken run
    )
    {
        using var disposed = caller;
        for (long call = 0; !ending.IsCancellationRequested; call++)
        {
            if (plan.Total is { } total && Interlocked.Increment(ref _begun) > total)
                return;
            long? intended = null;
            try
            {
                intended = await WhenAsync(number, call, ending);
                var bytes = await caller.CallAsync(calls);
                Tally.Succeeded(intended.Value, bytes);
                plan.OnAnswered?.Invoke(intended.Value);
            }
            catch (GrpcException failed) when (!calls.IsCancellationRequested && !run.IsCancellationRequested)
            {
                Tally.Failed(workload.ReasonOf(failed));
                await Task.Delay(_failureBackoff, plan.Time, CancellationToken.None);
            }
            catch (Exception ended)
                when (ended is GrpcException or OperationCanceledException
                    && (ending.IsCancellationRequested || run.IsCancellationRequested)
                )
            {
                if (intended is { } since)
                    Tally.GivenUp(since);
                return;
            }
        }
    }

    /// <summary>
    /// Waits until a call is due, and returns the start of its latency. If the client was still busy at the due time,
    /// the latency starts at the due time. If the client had to wait, it starts now, because a late timer is not the
    /// server's fault.
    /// </summary>
    private async ValueTask<long> WhenAsync(int number, long call, CancellationToken cancellationToken)
    {
        if (plan.RatePerSecond is not { } rate)
            return plan.Time.GetTimestamp();
        var turn = plan.Pace == Pace.SharedTurns ? TakeTurn(rate) : OwnTurn(number, call, rate);
        var wait = plan.Time.GetElapsedTime(plan.Time.GetTimestamp(), turn);
        if (plan.Total is null && turn >= _started + Ticks((plan.WarmUp + plan.Duration).TotalSeconds))
            await Task.Delay(Timeout.InfiniteTimeSpan, plan.Time, cancellationToken); // due after the end of the run
        else if (wait > TimeSpan.Zero)
            await Task.Delay(wait, plan.Time, cancellationToken);
        else if (plan.Pace == Pace.OwnTurns)
            return turn;
        return plan.Time.GetTimestamp();
    }

    private long OwnTurn(int number, long call, double rate) =>
        _started + Ticks(((call * plan.Clients) + number) / rate);

    /// <summary>
    /// Reserves the next send time in the shared schedule: now, or one interval after the previous call.
    /// </summary>
    private long TakeTurn(double rate)
    {
        while (true)
        {
            var next = Volatile.Read(ref _nextTurn);
            var turn = Math.Max(next, plan.Time.GetTimestamp());
            if (Interlocked.CompareExchange(ref _nextTurn, turn + Ticks(1 / rate), next) == next)
                return turn;
        }
    }

    private long Ticks(double seconds) => (long)(seconds * plan.Time.TimestampFrequency);
}
