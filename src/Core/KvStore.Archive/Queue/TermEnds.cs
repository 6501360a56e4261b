using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// The last change of each term before <paramref name="Current"/> (the newest change's term), oldest first. The list
/// shows whether the archive's last change came from this cluster or from a clone of it, long after that change has
/// left the queue: a clone elects its own leader, so its later terms have other fingerprints. The oldest change listed
/// has no fingerprint, so the origin of changes up to it is unknown. Immutable.
/// </summary>
internal sealed record TermEnds(Term Current, ChangePoint[] Points)
{
    /// <summary>
    /// The maximum number of terms in the list. They take 4 KiB, and the list is stored once per term.
    /// </summary>
    private const int PointsMax = 256;
    private const int PointBytes = 2 * sizeof(ulong);

    private static ReadOnlySpan<byte> StoreKey => "mtermends"u8;

    public static TermEnds? Load(IOrderedStore store)
    {
        var stored = new ByteWriter();
        if (!store.TryGet(StoreKey, stored) || stored.WrittenCount % PointBytes != sizeof(ulong))
            return null;
        var points = new ChangePoint[stored.WrittenCount / PointBytes];
        for (var i = 0; i < points.Length; i++)
        {
            var bytes = stored.WrittenSpan[(sizeof(ulong) + (i * PointBytes))..];
            points[i] = new ChangePoint(
                new LogIndex(BinaryPrimitives.ReadUInt64BigEndian(bytes)),
                BinaryPrimitives.ReadUInt64BigEndian(bytes[sizeof(ulong)..]),
                Revision.Zero
            );
        }

        return new TermEnds(new Term(BinaryPrimitives.ReadUInt64BigEndian(stored.WrittenSpan)), points);
    }

    public void Put(StoreBatch batch)
    {
        var value = new ByteWriter();
        BinaryPrimitives.WriteUInt64BigEndian(value.Take(sizeof(ulong)), Current.Value);
        foreach (var point in Points)
        {
            BinaryPrimitives.WriteUInt64BigEndian(value.Take(sizeof(ulong)), point.Index.Value);
            BinaryPrimitives.WriteUInt64BigEndian(value.Take(sizeof(ulong)), point.Fingerprint);
        }

        batch.Put(StoreKey, value.WrittenSpan);
    }

    public TermEnds Begin(Term next, ChangePoint last) =>
        new(
            next,
            Points.Length < PointsMax
                ? [.. Points, last]
                : [Points[1] with { Fingerprint = 0 }, .. Points.AsSpan(2), last]
        );

    /// <summary>
    /// True if <paramref name="change"/> is known not to be one that this member applied. Its index must not exceed
    /// that of the member's <paramref name="last"/> change.
    /// </summary>
    public bool Excludes(ChangePoint change, ChangePoint last)
    {
        var slot = Array.FindIndex(Points, end => end.Index >= change.Index);
        var own = (slot < 0 ? last : Points[slot]).TermFingerprint;
        return own != 0 && change.TermFingerprint != 0 && own != change.TermFingerprint;
    }
}
