using KvStore.Client;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>
/// What one client does until it is stopped: it reads and writes shared keys, watches, holds leases and takes locks.
/// Each loop has a limited rate, so that the run leaves the machine to others.
/// </summary>
internal sealed class Application(Caller caller, WitnessClient witness)
{
    /// <summary>There are few shared keys, so that the clients contend for each key.</summary>
    private const int SharedKeys = 8;

    /// <summary>Most timeouts are so short that many calls exceed their deadline during a fault.</summary>
    private static readonly int[] _timeoutsMilliseconds = [30, 50, 100, 100, 200, 200, 500, 2000];

    private static readonly Method[] _methods =
    [
        Method.Put,
        Method.Range,
        Method.DeleteRange,
        Method.Txn,
        Method.LeaseGrant,
        Method.LeaseKeepAlive,
        Method.Watch,
    ];

    private static readonly Method[] _dotNetMethods = [Method.Update, Method.ExpiringPut, Method.TryLock, Method.Copy];

    private readonly DotNetCalls? _dotNet = caller.Client is DotNetClient own ? new DotNetCalls(caller, own) : null;
    private long _writesUnderLock;

    public bool HasHadEachAnswer => Tally.All(static kind => kind.Answers > 0);

    public long Answers => Tally.Sum(static kind => kind.Answers);

    private IEnumerable<(string Name, long Answers)> Tally =>
        _methods
            .Concat(_dotNet is null ? [] : _dotNetMethods)
            .Select(method => (method.ToString(), caller.AnswersOf(method)))
            .Append(("Lock", Volatile.Read(ref _writesUnderLock)));

    public IEnumerable<Task> Start(int keyLoops, Prng chance, CancellationToken stop) =>
        [
            .. Enumerable.Range(0, keyLoops).Select(_ => UseKeysAsync(chance.Fork(), stop)),
            WatchAsync(chance.Fork(), stop),
            HoldLeasesAsync(chance.Fork(), stop),
            TakeLocksAsync(chance.Fork(), stop),
            .. _dotNet is null ? [] : StartDotNetLoops(_dotNet, chance, stop),
        ];

    public override string ToString() =>
        $"{caller.Client.Name}: {string.Join(", ", Tally.Select(static kind => $"{kind.Answers} {kind.Name}"))}";

    private static string AnyKey(Prng chance) => Keys.Shared + chance.Below(SharedKeys);

    private static TimeSpan AnyTimeout(Prng chance) => TimeSpan.FromMilliseconds(chance.Pick(_timeoutsMilliseconds));

    /// <summary>
    /// Lock names change every 2000 revisions, so that the checker has few deleted keys to skip under each lock's
    /// prefix.
    /// </summary>
    private string AnyLock(Prng chance) => $"{Keys.Locks}{witness.Revision / 2000}-{chance.Below(3)}";

    private async Task UseKeysAsync(Prng chance, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
            await Task.WhenAll(UseKeyAsync(chance), Waits.PassAsync(chance.Milliseconds(50, 400), stop));
    }

    private Task UseKeyAsync(Prng chance)
    {
        var key = AnyKey(chance);
        var range = chance.Chance(1, 4) ? Keys.Shared : key;
        var timeout = AnyTimeout(chance);
        var paddingBytes = chance.Chance(1, 50) ? chance.Below(4000) : 0;
        var past = Math.Max(1, witness.Revision - chance.Below(500));
        return chance.Below(100) switch
        {
            < 40 => caller.WriteAsync<PutResponse>(
                Method.Put,
                call => Requests.Put(call, key, lease: 0, paddingBytes),
                timeout
            ),
            < 48 => caller.CallAsync<DeleteRangeResponse>(Method.DeleteRange, Requests.Delete(key), timeout),
            < 62 => SwapAsync(key, timeout),
            < 85 => ReadAsync(Requests.Range(range), timeout),
            < 95 => ReadAsync(Requests.Range(range, past), timeout),
            _ => ReadAsync(Requests.Range(range, isSerializable: true), timeout),
        };
    }

    private Task<RangeResponse?> ReadAsync(RangeRequest request, TimeSpan timeout) =>
        caller.CallAsync<RangeResponse>(Method.Range, request, timeout);

    private async Task SwapAsync(string key, TimeSpan timeout)
    {
        if (await ReadAsync(Requests.Range(key), timeout) is not { } read)
            return;
        var modified = read.Kvs.FirstOrDefault()?.ModRevision ?? 0;
        await caller.WriteAsync<TxnResponse>(
            Method.Txn,
            call => Requests.PutIfModifiedAt(call, key, modified),
            timeout
        );
    }

    /// <summary>
    /// Runs one random watch after another. Before a watch is stopped, it must catch up with the client that watches
    /// all keys, so a watch that has silently stalled fails the run.
    /// </summary>
    private async Task WatchAsync(Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(100, 1000), stop))
        {
            var key = chance.Chance(1, 2) ? Keys.Shared : AnyKey(chance);
            var from = Math.Max(2, witness.Revision - chance.Below(chance.Chance(1, 10) ? 1000 : 50));
            var reached = 0L;
            using var ending = new CancellationTokenSource();
            var request = Requests.Watch(key, from, withPrevious: chance.Chance(1, 2));
            var watching = caller.WatchAsync(request, revision => Volatile.Write(ref reached, revision), ending.Token);
            await Task.WhenAny(watching, Waits.PassAsync(chance.Milliseconds(2000, 40_000), stop));
            var goal = witness.Revision;
            await Waits.UntilAsync($"revision {goal} at the watch of {key} of {caller.Client.Name}", () =>
                watching.IsCompleted || Volatile.Read(ref reached) >= goal
            );
            await ending.CancelAsync();
            await Waits.ForAsync($"the end of the watch of {caller.Client.Name}", watching);
        }
    }

    private async Task HoldLeasesAsync(Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(200, 2000), stop))
        {
            var grant = new LeaseGrantRequest { TTL = chance.Between(2, 5) };
            if (
                await caller.CallAsync<LeaseGrantResponse>(Method.LeaseGrant, grant, AnyTimeout(chance))
                is not { ID: var lease }
            )
                continue;
            for (var round = chance.Between(1, 4); round > 0 && !stop.IsCancellationRequested; round--)
            {
                var key = Keys.OfLease(lease) + round;
                await caller.WriteAsync<PutResponse>(
                    Method.Put,
                    call => Requests.Put(call, key, lease),
                    AnyTimeout(chance)
                );
                // The delay can exceed the TTL, so that some renewals come too late.
                await Waits.PassAsync(chance.Milliseconds(100, 2500), stop);
                await caller.CallAsync<LeaseKeepAliveResponse>(
                    Method.LeaseKeepAlive,
                    new LeaseKeepAliveRequest { ID = lease },
                    AnyTimeout(chance)
                );
            }

            if (chance.Chance(1, 3))
                await caller.CallAsync<LeaseRevokeResponse>(
                    Method.LeaseRevoke,
                    new LeaseRevokeRequest { ID = lease },
                    AnyTimeout(chance)
                );
        }
    }

    private async Task TakeLocksAsync(Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(500, 4000), stop))
        {
            var name = AnyLock(chance);
            try
            {
                var (key, unlockAsync) = await Waits.ForAsync(
                    $"the end of a wait of {caller.Client.Name} for a lock",
                    caller.Client.LockAsync(name, TimeSpan.FromSeconds(5))
                );
                await WriteUnderLockAsync(key.ToStringUtf8(), chance, stop);
                await Waits.ForAsync($"the end of an unlock of {caller.Client.Name}", unlockAsync());
            }
            catch (GrpcException)
            {
                // The lock was not taken or not released. The end of its lease frees it.
            }
        }
    }

    private async Task WriteUnderLockAsync(string lockKey, Prng chance, CancellationToken stop)
    {
        if (
            await ReadAsync(Requests.Range(lockKey), TimeSpan.FromSeconds(2))
            is not { Kvs: [{ CreateRevision: var fence }] }
        )
            return;
        for (var writes = 0; writes < 2; writes++)
        {
            // Sometimes the lock's holder pauses for longer than its lease's TTL, so it may have lost the lock when it
            // writes.
            await Waits.PassAsync(chance.Milliseconds(0, chance.Chance(1, 20) ? 4000 : 200), stop);
            var key = AnyKey(chance);
            var outcome = await caller.WriteAsync<TxnResponse>(
                Method.Txn,
                call => Requests.PutUnderLock(call, key, lockKey, fence),
                AnyTimeout(chance)
            );
            if (outcome is { Succeeded: true })
                Interlocked.Increment(ref _writesUnderLock);
        }
    }

    private Task[] StartDotNetLoops(DotNetCalls calls, Prng chance, CancellationToken stop) =>
        [
            UpdateKeysAsync(calls, chance.Fork(), stop),
            PutExpiringKeysAsync(calls, chance.Fork(), stop),
            TryLocksAsync(calls, chance.Fork(), stop),
            KeepCopiesAsync(calls, chance.Fork(), stop),
        ];

    /// <summary>Two updates of one key begin together, so that one of them often has to be repeated.</summary>
    private static async Task UpdateKeysAsync(DotNetCalls calls, Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(200, 1200), stop))
        {
            var key = AnyKey(chance);
            await Task.WhenAll(calls.UpdateAsync(key, AnyTimeout(chance)), calls.UpdateAsync(key, AnyTimeout(chance)));
        }
    }

    /// <summary>
    /// Puts keys with a time to live. There are so few keys that some are put again before they expire.
    /// </summary>
    private static async Task PutExpiringKeysAsync(DotNetCalls calls, Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(200, 2000), stop))
            await calls.PutExpiringAsync(Keys.Expiring + chance.Below(SharedKeys), AnyTimeout(chance));
    }

    private async Task TryLocksAsync(DotNetCalls calls, Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(500, 4000), stop))
        {
            var timeout = chance.Chance(1, 2) ? TimeSpan.Zero : AnyTimeout(chance);
            if (await calls.TryLockAsync(AnyLock(chance), timeout) is not { } held)
                continue;
            await WriteUnderLockAsync(held.Key.ToString(), chance, stop);
            await Waits.ForAsync($"the end of an unlock of {caller.Client.Name}", held.DisposeAsync().AsTask());
        }
    }

    /// <summary>
    /// Opens one LocalCopy (a client-side cache) after another. Before a copy is closed, it must catch up with a read
    /// of its keys, so a copy that has silently stalled fails the run.
    /// </summary>
    private async Task KeepCopiesAsync(DotNetCalls calls, Prng chance, CancellationToken stop)
    {
        while (await Waits.PassAsync(chance.Milliseconds(100, 1000), stop))
        {
            if (await calls.OpenCopyAsync() is not { } copy)
                continue;
            var recording = RecordStatesAsync(calls, copy, chance.Fork());
            await Waits.PassAsync(chance.Milliseconds(5000, 120_000), stop);
            RangeResponse? goal = null;
            await Waits.UntilAsync($"the current keys in the local copy of {caller.Client.Name}", async () =>
            {
                goal ??= await ReadAsync(Requests.Range(Keys.Shared), Waits.CallTimeout);
                return goal is not null && DotNetCalls.HasReached(copy.Current, goal);
            });
            await Waits.ForAsync($"the end of the local copy of {caller.Client.Name}", copy.DisposeAsync().AsTask());
            await Waits.ForAsync($"the last state of the local copy of {caller.Client.Name}", recording);
        }
    }

    /// <summary>
    /// Records the states of a client-side cache. Pausing after each state skips some states, which keeps the recorded
    /// history small.
    /// </summary>
    private static async Task RecordStatesAsync(DotNetCalls calls, LocalCopy copy, Prng chance)
    {
        await foreach (var state in copy.WatchAsync())
        {
            calls.Record(state);
            await Waits.PassAsync(chance.Milliseconds(0, 300));
        }
    }
}
