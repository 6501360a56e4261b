using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.Protocol.Mvcc;

namespace KvStore.Archive;

/// <summary>
/// A put or a deletion of a key. The pair is the stored <c>mvccpb.KeyValue</c>; for a deletion it has only the key.
/// </summary>
public readonly record struct ArchivedVersion(ItemRevision Revision, ReadOnlyMemory<byte> Pair)
{
    private const int MainField = 1;
    private const int SubField = 2;
    private const int PairField = 3;

    public bool IsDeletion => StoredRevisions.IsTombstone(Pair.Span);

    public ReadOnlySpan<byte> Key
    {
        get
        {
            var rest = Pair.Span;
            return Wire.TryReadField(ref rest, out _, out _, out _, out var key) ? key : default;
        }
    }

    /// <summary>A copy of the pair, which outlives the object that it was read from.</summary>
    public KeyValue ToKeyValue() => KeyValue.Parser.ParseFrom(Pair.Span);

    internal static void Write(ByteWriter body, int field, ItemRevision revision, ReadOnlySpan<byte> pair)
    {
        var numbers =
            1
            + Wire.VarintSize((ulong)revision.Main.Value)
            + (revision.Sub == 0 ? 0 : 1 + Wire.VarintSize((ulong)revision.Sub));
        body.WriteTag(field, Wire.WireType.LengthDelimited);
        body.WriteVarint((ulong)(numbers + ArchivedRecord.FieldBytes(pair)));
        body.WriteInt64Field(MainField, revision.Main.Value);
        body.WriteInt64Field(SubField, revision.Sub);
        body.WriteMessageField(PairField, pair);
    }

    internal static ArchivedVersion Read(BodyReader fields)
    {
        var version = default(ArchivedVersion);
        while (fields.MoveNext())
        {
            version = fields.Field switch
            {
                MainField => version with { Revision = version.Revision with { Main = new Revision(fields.Number) } },
                SubField => version with { Revision = version.Revision with { Sub = fields.Number } },
                PairField => version with { Pair = fields.Bytes },
                _ => throw fields.Unknown(),
            };
        }

        return version.Checked(fields);
    }

    internal ArchivedVersion Checked(BodyReader fields) =>
        StoredRevisions.FaultOf(Revision, Pair.Span) is { } fault ? throw fields.Invalid(fault) : this;
}
