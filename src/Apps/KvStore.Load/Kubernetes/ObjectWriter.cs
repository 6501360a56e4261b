using System.Buffers;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Load;

/// <summary>
/// Writes as an API server does: a transaction compares the key's mod revision, and reads the key if that fails. The
/// answers go to the ledgers. Thread-safe, but a key must have one write at a time.
/// </summary>
internal sealed class ObjectWriter(ServerLink link, EventLeases leases, KubernetesTally tally)
{
    /// <summary>No key has this mod revision, because a store's first write gets revision 2.</summary>
    private const long WrongRevision = 1;

    /// <summary>
    /// Allows for two conflicts: one simulated on purpose, and one with an earlier write that reported failure but was
    /// applied late.
    /// </summary>
    private const int AttemptsMax = 3;

    public async Task WriteAsync(DueCall call, long due)
    {
        var resource = call.Resource;
        var number = call.Number;
        var isDelete = call.Kind == DueKind.Delete;
        var lease = resource.Changes is null ? await leases.TakeAsync() : default;
        var change = isDelete ? ChangeId.OfDelete(number) : new ChangeId(number, resource.NextStamp());
        resource.Changes?.OnSending(change, due);
        if (isDelete)
            resource.Keys.OnDeleting(number);
        var value = ArrayPool<byte>.Shared.Rent(resource.ValueBytes);
        try
        {
            var key = resource.KeyOf(number);
            var write = isDelete
                ? new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } }
                : PutOf(key, value.AsMemory(0, resource.ValueBytes), change.Stamp, lease);
            if (await CommitAsync(call, key, write) is not { } position)
                return;
            if (isDelete)
                resource.Keys.OnDeleted(number);
            else
                resource.Keys.OnPut(number, new ObjectVersion(position.Revision, change.Stamp), lease.Expires);
            resource.Changes?.OnAcknowledged(change, position);
        }
        catch (GrpcException)
        {
            resource.Keys.OnFailed(number);
            throw;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(value);
        }
    }

    /// <summary>
    /// Builds a put. It generates the stamp's value in <paramref name="value"/>, which the request uses without
    /// copying.
    /// </summary>
    public static RequestOp PutOf(ByteString key, Memory<byte> value, long stamp, EventLease lease)
    {
        ObjectValues.Write(value.Span, stamp);
        return new RequestOp
        {
            RequestPut = new PutRequest
            {
                Key = key,
                Value = UnsafeByteOperations.UnsafeWrap(value),
                Lease = lease.Id,
            },
        };
    }

    /// <summary>
    /// Sends the write, and retries conflicts. Null if the key of a delete does not exist, as after a failed create.
    /// </summary>
    private async Task<ChangePosition?> CommitAsync(DueCall call, ByteString key, RequestOp write)
    {
        var resource = call.Resource;
        var isDelete = call.Kind == DueKind.Delete;
        var known = resource.Keys[call.Number].Version.Revision;
        var compare = new Compare
        {
            Key = key,
            Target = Compare.Types.CompareTarget.Mod,
            Result = Compare.Types.CompareResult.Equal,
            ModRevision = call.Conflicts || (isDelete && known == 0) ? WrongRevision : known,
        };
        var request = new TxnRequest
        {
            Compare = { compare },
            Success = { write },
            Failure = { new RequestOp { RequestRange = new RangeRequest { Key = key } } },
        };
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            var answer = await link.TxnAsync(resource, request);
            if (answer.Succeeded)
            {
                if (compare.ModRevision == WrongRevision)
                    tally.Found(
                        FaultKind.WrongValue,
                        $"a write of {key.ToStringUtf8()} succeeded, but it compared a wrong revision"
                    );
                return new ChangePosition(answer.Header.Revision, compare.ModRevision);
            }

            var found = answer.Responses is [{ ResponseRange.Kvs: [var pair] }]
                ? resource.VersionOf(pair.ModRevision, pair.Value.Span)
                : default;
            resource.Keys.CheckAndAdopt(call.Number, found);
            if (isDelete && found.Revision == 0)
                return null;
            compare.ModRevision = found.Revision;
        }

        throw new GrpcException(StatusCode.Aborted, "the comparison failed again and again");
    }
}
