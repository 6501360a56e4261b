using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine;

internal sealed class LimitApplier(MvccWriter writer, IOrderedStore store)
{
    private readonly TxnGrowth _growth = new(writer);

    public LimitTable Table { get; private set; } = LimitTable.Load(store);

    public EtcdError? Refusal(in PutFields put) => Table.IsEmpty ? null : SizeRules.Refusal(writer, Table, put);

    public EtcdError? Refusal(in TxnFields txn, TxnPath path) =>
        Table.IsEmpty ? null : _growth.Refusal(Table, txn, path);

    public EtcdError? ApplySet(CommandKind kind, ReadOnlySpan<byte> encoded, ByteWriter body)
    {
        if (!LimitSetRequest.Parser.TryParse(encoded, out var request))
            return EtcdErrors.MalformedRequest;
        // Logs of releases without byte rates may have one in LimitSet. It had no effect there, so it has none here.
        if (kind == CommandKind.LimitSet)
            request.ClearBytesPerSecond();
        if (Table.CheckSet(request, out var record) is { } refused)
            return refused;
        writer.Batch.Put(KeyOf(record.Prefix), LimitRecords.Encode(record));
        Table = Table.With(record);
        body.WriteMessageField(
            LimitSetResponse.UseFieldNumber,
            Table.Find(record.Prefix.Span)!.UseIn(writer).ToByteArray()
        );
        return null;
    }

    public EtcdError? ApplyRemove(ReadOnlySpan<byte> encoded)
    {
        if (!LimitRemoveRequest.Parser.TryParse(encoded, out var request))
            return EtcdErrors.MalformedRequest;
        if (Table.Find(request.Prefix.Span) is not { } limit)
            return LimitErrors.NotFound;
        writer.Batch.Delete(KeyOf(limit.Prefix));
        Table = Table.Without(limit);
        return null;
    }

    private static byte[] KeyOf(ByteString prefix) => [.. StateTables.Limits, .. prefix.Span];
}
