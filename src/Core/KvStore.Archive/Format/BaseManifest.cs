using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Lists the hashes of the parts of a base (a full backup), in order. It is uploaded last, so it proves the base
/// complete. <paramref name="Compacted"/> is the last compaction, and <paramref name="Swept"/> the last one whose old
/// versions were already removed.
/// </summary>
internal sealed record BaseManifest(List<FrameHash> Parts, Revision Compacted, Revision Swept)
{
    /// <summary>The protobuf fields in the body of a <see cref="BasePart"/>.</summary>
    public const int VersionField = 1;
    public const int RecordField = 2;

    private const int PartField = 1;
    private const int CompactedField = 2;
    private const int SweptField = 3;

    public void Write(ByteWriter body)
    {
        Span<byte> hash = stackalloc byte[FrameHash.Bytes];
        foreach (var part in Parts)
        {
            part.Write(hash);
            body.WriteMessageField(PartField, hash);
        }

        body.WriteInt64Field(CompactedField, Compacted.Value);
        body.WriteInt64Field(SweptField, Swept.Value);
    }

    public static BaseManifest Read(BodyReader fields, Revision current)
    {
        if (current <= Revision.Zero || current > StoredRevisions.RevisionMax)
            throw fields.Invalid("its revision is out of range");
        var manifest = new BaseManifest([], Revision.Zero, Revision.Zero);
        while (fields.MoveNext())
        {
            switch (fields.Field)
            {
                case PartField when fields.Bytes.Length == FrameHash.Bytes:
                    manifest.Parts.Add(FrameHash.Read(fields.Bytes.Span));
                    break;
                case CompactedField:
                    manifest = manifest with { Compacted = new Revision(fields.Number) };
                    break;
                case SweptField:
                    manifest = manifest with { Swept = new Revision(fields.Number) };
                    break;
                default:
                    throw fields.Unknown();
            }
        }

        var isOrdered =
            Revision.Zero <= manifest.Swept && manifest.Swept <= manifest.Compacted && manifest.Compacted <= current;
        return isOrdered ? manifest : throw fields.Invalid("a compaction has an invalid revision");
    }
}
