using System.ComponentModel;
using System.Globalization;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Election;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Lock;

namespace KvStore.Ctl;

/// <summary>Holds a lock until a signal, or while a program runs. Returns the exit code of the program.</summary>
internal static class LockCommand
{
    public static Command Definition { get; } = new CtlCommand("lock", "Acquires a named lock", "<lockname> [exec-command arg1 arg2 ...]")
    {
        Flags = () => [Flag.Integer("--ttl", "10", "timeout for session")],
        HasTimeout = false,
        HoldsLock = true,
        Run = RunAsync,
    };

    private static async Task RunAsync(Invocation call)
    {
        if (call.Arguments.Count == 0)
            throw new CtlException(ExitCode.BadArguments, "lock takes a lock name argument and an optional command to execute");
        var ttl = call.Line.GetValue<long>("--ttl");
        var name = GoText.ToBytes(call.Arguments[0]);
        var (session, held) = await Waiting.InLineAsync(
            call,
            ttl > 0 ? ttl : Waiting.SessionSeconds,
            lease => call.Client.Lock.LockAsync(new LockRequest { Name = name, Lease = lease }, call.Stopping)).ConfigureAwait(false);
        await using (session.ConfigureAwait(false))
        {
            if (call.Arguments.Count > 1)
                await ExecuteAsync(call, held).ConfigureAwait(false);
            else
                await HoldAsync(call, session, held).ConfigureAwait(false);
        }
    }

    private static async Task HoldAsync(Invocation call, Session session, LockResponse held)
    {
        var shown = await Waiting.FinishAsync(call, limit => call.Client.Kv.RangeAsync(new RangeRequest { Key = held.Key }, limit)).ConfigureAwait(false);
        if (shown.Kvs.Count == 0)
            throw new CtlException(ExitCode.Error, "lock lost on init");
        call.Printer.Get(shown);
        await call.Output.FlushAsync(CancellationToken.None).ConfigureAwait(false);
        if (!await Waiting.UntilStoppedAsync(call, session).ConfigureAwait(false))
            throw new CtlException(ExitCode.Error, "session expired");
        await Waiting.FinishAsync(call, limit => call.Client.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, limit)).ConfigureAwait(false);
    }

    /// <summary>
    /// The program gets the lock's key and its revision (the fence) in environment variables. The lock is held until the program has ended, also
    /// after a signal.
    /// </summary>
    private static async Task ExecuteAsync(Invocation call, LockResponse held)
    {
        var failure = await RunProgramAsync(call, held).ConfigureAwait(false);
        try
        {
            await Waiting.FinishAsync(call, limit => call.Client.Lock.UnlockAsync(new UnlockRequest { Key = held.Key }, limit)).ConfigureAwait(false);
        }
        catch (Exception failed) when (failed is GrpcException or CtlException && failure is not null)
        {
            // The caller needs the exit code of the program. If the unlock failed, the lock ends with its lease.
        }

        if (failure is not null)
            throw failure;
    }

    private static async Task<CtlException?> RunProgramAsync(Invocation call, LockResponse held)
    {
        try
        {
            return await ChildProgram.RunAsync(
                call.Arguments[1..],
                hasInput: false,
                [("ETCD_LOCK_KEY", GoText.OfBytes(held.Key)), ("ETCD_LOCK_REV", held.Header.Revision.ToString(CultureInfo.InvariantCulture))],
                call.Environment.Terminating).ConfigureAwait(false);
        }
        catch (Win32Exception refused)
        {
            return new CtlException(ExitCode.Error, ChildProgram.Refusal(call.Arguments[1], refused));
        }
    }
}

/// <summary>Campaigns with a proposal and stays leader until a signal, or observes the leaders.</summary>
internal static class ElectCommand
{
    public static Command Definition { get; } = new CtlCommand("elect", "Observes and participates in leader election", "<election-name> [proposal]")
    {
        Flags = () => [Flag.Boolean("--listen", "observation mode", letter: 'l')],
        HasTimeout = false,
        HoldsLock = true,
        Run = RunAsync,
    };

    private static Task RunAsync(Invocation call)
    {
        if (call.Arguments.Count is not (1 or 2))
            throw new CtlException(ExitCode.BadArguments, "elect takes one election name argument and an optional proposal argument");
        var isListening = call.Line.GetValue<bool>("--listen");
        if (call.Arguments.Count == 1)
            return isListening ? ObserveAsync(call) : throw new CtlException(ExitCode.BadArguments, "no proposal argument but -l not set");
        return !isListening ? CampaignAsync(call) : throw new CtlException(ExitCode.BadArguments, "proposal given but -l is set");
    }

    private static async Task ObserveAsync(Invocation call)
    {
        call.Environment.EndWithReader();
        try
        {
            var request = new LeaderRequest { Name = GoText.ToBytes(call.Arguments[0]) };
            await foreach (var leader in call.Client.Election.ObserveAsync(request, call.Stopping).ConfigureAwait(false))
            {
                call.Printer.Get(new RangeResponse { Header = leader.Header, Kvs = { leader.Kv } });
                await call.Output.FlushAsync(CancellationToken.None).ConfigureAwait(false);
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or GrpcException && call.Stopping.IsCancellationRequested)
        {
            // A signal is the normal end of observing.
        }
    }

    private static async Task CampaignAsync(Invocation call)
    {
        var (name, value) = (GoText.ToBytes(call.Arguments[0]), GoText.ToBytes(call.Arguments[1]));
        var (session, elected) = await Waiting.InLineAsync(
            call,
            Waiting.SessionSeconds,
            lease => call.Client.Election.CampaignAsync(new CampaignRequest { Name = name, Value = value, Lease = lease }, call.Stopping)).ConfigureAwait(false);
        await using (session.ConfigureAwait(false))
        {
            var shown = await Waiting.FinishAsync(call, limit => call.Client.Kv.RangeAsync(new RangeRequest { Key = elected.Leader.Key }, limit)).ConfigureAwait(false);
            call.Printer.Get(shown);
            await call.Output.FlushAsync(CancellationToken.None).ConfigureAwait(false);
            if (!await Waiting.UntilStoppedAsync(call, session).ConfigureAwait(false))
                throw new CtlException(ExitCode.Error, "elect: session expired");
            await Waiting.FinishAsync(call, limit => call.Client.Election.ResignAsync(new ResignRequest { Leader = elected.Leader }, limit)).ConfigureAwait(false);
        }
    }
}

/// <summary>For `lock` and `elect`: both wait in a queue, and then for a signal or the end of their session.</summary>
internal static class Waiting
{
    /// <summary>etcd's default time to live of a session.</summary>
    public const long SessionSeconds = 60;

    /// <summary>
    /// Opens a session and waits in the queue with its lease. If the member that waits for us fails, the wait starts again at another member with a new lease. The
    /// old lease is revoked, because its place in the queue would block ours until it expires. A signal while waiting is an error, because the lock was not
    /// acquired.
    /// </summary>
    public static async Task<(Session Session, T Won)> InLineAsync<T>(Invocation call, long ttlSeconds, Func<long, Task<T>> enter)
    {
        while (true)
        {
            Session? session = null;
            try
            {
                session = await Session.OpenAsync(call.Client, TimeSpan.FromSeconds(Math.Min(ttlSeconds, (long)TimeSpan.MaxValue.TotalSeconds)), call.Stopping).ConfigureAwait(false);
                return (session, await enter(session.Lease.Value).ConfigureAwait(false));
            }
            catch (GrpcException lost) when (lost.Code == StatusCode.Unavailable && session is not null && !call.Stopping.IsCancellationRequested)
            {
                await session.OrphanAsync().ConfigureAwait(false);
                await call.Client.Lease.RevokeAsync(session.Lease, call.Stopping).ConfigureAwait(false);
            }
            catch (Exception ended) when (ended is OperationCanceledException or GrpcException && call.Stopping.IsCancellationRequested)
            {
                // The member may have granted the lock in this moment. Revoking the lease releases it.
                if (session is not null)
                    await session.DisposeAsync().ConfigureAwait(false);
                throw new CtlException(ExitCode.Error, "context canceled");
            }
            catch (GrpcException refused)
            {
                throw new CtlException(ExitCode.Error, refused.Code == StatusCode.Unknown ? GoText.Of(refused.Status.Message) : ErrorText.Of(refused));
            }
        }
    }

    /// <summary>Makes a call that a signal must not cancel. After a signal, it has --command-timeout left, so that the program also ends without a cluster.</summary>
    public static async Task<T> FinishAsync<T>(Invocation call, Func<CancellationToken, Task<T>> send)
    {
        var timeout = call.Line.GetValue<TimeSpan>("--command-timeout") is { Ticks: > 0 } given ? LongTimes.Limit(given) : Timeout.InfiniteTimeSpan;
        using var limit = new CancellationTokenSource();
        await using var registration = call.Stopping.Register(() => limit.CancelAfter(timeout)).ConfigureAwait(false);
        try
        {
            return await send(limit.Token).ConfigureAwait(false);
        }
        catch (Exception ended) when (ended is OperationCanceledException or GrpcException && limit.IsCancellationRequested)
        {
            throw new CtlException(ExitCode.Error, "context deadline exceeded");
        }
    }

    /// <summary>True after a signal, false if the session was lost.</summary>
    public static async Task<bool> UntilStoppedAsync(Invocation call, Session session)
    {
        var stopped = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = call.Stopping.Register(stopped.SetResult).ConfigureAwait(false);
        return await Task.WhenAny(stopped.Task, session.Ended).ConfigureAwait(false) == stopped.Task;
    }
}
