using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Faults;

/// <summary>
/// Makes the calls that only KvStore's own client has, and records each as the equivalent messages of etcd's API.
/// </summary>
internal sealed class DotNetCalls(Caller caller, DotNetClient client)
{
    private readonly KvClient _library = client.Library;

    /// <summary>
    /// Records each attempt of the update as a compare-and-swap on the entry that the callback got. A retry implies
    /// that the previous attempt wrote nothing, so that attempt is recorded as refused.
    /// </summary>
    public async Task UpdateAsync(string key, TimeSpan timeout)
    {
        long? attempt = null;
        KvEntry? read = null;
        try
        {
            var written = await WithinAsync(timeout, late => _library.Kv.UpdateAsync(key, Change, late));
            var put = new PutResponse { PrevKv = read is null ? null : KeyValueOf(read) };
            var answer = new TxnResponse
            {
                Header = new ResponseHeader { Revision = written.ModRevision.Value },
                Succeeded = true,
                Responses = { new ResponseOp { ResponsePut = put } },
            };
            caller.Answer(attempt!.Value, Method.Update, answer);
        }
        catch (GrpcException failure)
        {
            if (attempt is { } last)
                caller.Fail(last, Method.Update, failure);
        }

        KvBytes Change(KvEntry? current)
        {
            if (attempt is { } earlier)
                caller.Fail(earlier, Method.Update, new GrpcException(StatusCode.FailedPrecondition, "it is repeated"));
            read = current;
            var modified = current?.ModRevision.Value ?? 0;
            attempt = caller.Ask(Method.Update, call => Requests.PutIfModifiedAt(call, key, modified));
            return Keys.ValueOf(attempt.Value, paddingBytes: 0);
        }
    }

    public async Task PutExpiringAsync(string key, TimeSpan timeout)
    {
        var call = caller.Ask(Method.ExpiringPut, call => Requests.Put(call, key));
        try
        {
            var value = Keys.ValueOf(call, paddingBytes: 0);
            var timeToLive = TimeSpan.FromSeconds(Keys.ExpirySeconds);
            var put = await WithinAsync(timeout, late => _library.PutAsync(key, value, timeToLive, late));
            var header = new ResponseHeader { Revision = put.Revision.Value };
            caller.Answer(call, Method.ExpiringPut, new PutResponse { Header = header });
        }
        catch (GrpcException failure)
        {
            caller.Fail(call, Method.ExpiringPut, failure);
        }
    }

    /// <summary>Returns null if the lock was not taken, for whatever reason.</summary>
    public async Task<IHeldLock?> TryLockAsync(string name, TimeSpan timeout)
    {
        var queue = Requests.Range(name + "/");
        var call = caller.Ask(Method.TryLock, _ => queue);
        IHeldLock? held = null;
        try
        {
            var timeToLive = TimeSpan.FromSeconds(RealClient.LockSeconds);
            held = await Waits.ForAsync($"the end of call {call}", _library.TryLockAsync(name, timeout, timeToLive));
            // TryLockAsync returns no revision. A read right after it gives the checker an upper bound for the revision
            // at which it ended.
            var after = await WithinAsync(Waits.CallTimeout, late => _library.Kv.RangeAsync(queue, late));
            var answer = new RangeResponse { Header = after.Header };
            if (held is not null)
                answer.Kvs.Add(new KeyValue { Key = held.Key.ToByteString() });
            caller.Answer(call, Method.TryLock, answer);
        }
        catch (Exception failure) when (failure is GrpcException or PlaceLostException)
        {
            caller.Fail(call, Method.TryLock, new GrpcException(StatusCode.Aborted, failure.Message));
        }

        return held;
    }

    /// <summary>
    /// Opens a client-side cache of the shared keys, and records its first state as a linearizable read. Returns null
    /// if that read fails.
    /// </summary>
    public async Task<LocalCopy?> OpenCopyAsync()
    {
        var call = caller.Ask(Method.Copy, static _ => Requests.Range(Keys.Shared));
        try
        {
            var copy = await WithinAsync(Waits.CallTimeout, late => _library.OpenLocalCopyAsync(Keys.Shared, late));
            caller.Answer(call, Method.Copy, ResponseOf(copy.Current));
            return copy;
        }
        catch (GrpcException failure)
        {
            caller.Fail(call, Method.Copy, failure);
            return null;
        }
    }

    /// <summary>
    /// Records a state of a client-side cache as a serializable read, because any state after the first may be stale.
    /// </summary>
    public void Record(LocalCopyState state)
    {
        var call = caller.Ask(Method.Copy, static _ => Requests.Range(Keys.Shared, isSerializable: true));
        caller.Answer(call, Method.Copy, ResponseOf(state));
    }

    /// <summary>
    /// True if the client-side cache has reached the revision of the read, or has the same key-value pairs.
    /// </summary>
    public static bool HasReached(LocalCopyState state, RangeResponse read) =>
        state.Revision.Value >= read.Header.Revision || ResponseOf(state).Kvs.Equals(read.Kvs);

    private static RangeResponse ResponseOf(LocalCopyState state) =>
        new()
        {
            Header = new ResponseHeader { Revision = state.Revision.Value },
            Kvs = { state.Entries.Values.Select(KeyValueOf) },
            Count = state.Entries.Count,
        };

    private static KeyValue KeyValueOf(KvEntry entry) =>
        new()
        {
            Key = entry.Key.ToByteString(),
            Value = entry.Value.ToByteString(),
            CreateRevision = entry.CreateRevision.Value,
            ModRevision = entry.ModRevision.Value,
            Version = entry.Version,
            Lease = entry.Lease.Value,
        };

    private Task<T> WithinAsync<T>(TimeSpan timeout, Func<CancellationToken, Task<T>> call) =>
        Waits.ForAsync($"the end of a call of {client.Name}", DotNetClient.WithinAsync(timeout, call));
}
