using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Numerics;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// A running checksum of everything that was applied since the last entry that restarted it (ADR 0078). Members compare
/// it all the time, so the way it is computed is part of the peer protocol. Apply thread only.
/// </summary>
/// <remarks>
/// healthy members that have a digest at an index have the same one. A member that cannot continue the digest has
///   none until the next restarting entry: its store is new, imported or damaged, or a release up to 0.2.1584 applied
///   entries to it.
/// The record <c>mdigest</c> is index(8) checksum(4), big-endian. It is valid only at the store's consistent index.
/// </remarks>
internal sealed class AppliedDigest
{
    private const int RecordBytes = sizeof(ulong) + sizeof(uint);

    /// <summary>Each sampled pair may cost the Apply thread a read from the disk.</summary>
    private const int SampledPairsMax = 32;

    /// <summary>Larger pairs are not sampled, so that a sample reads at most 2 MiB.</summary>
    private const int SampledPairBytesMax = 64 << 10;

    private readonly MvccWriter _writer;
    private readonly List<DigestPoint> _points = [];
    private uint? _checksum;

    public AppliedDigest(MvccWriter writer, IOrderedStore store, LogIndex applied)
    {
        _writer = writer;
        var record = new ByteWriter(RecordBytes);
        if (!store.TryGet(RecordKey, record) || record.WrittenCount != RecordBytes)
            return;
        if (BinaryPrimitives.ReadUInt64BigEndian(record.WrittenSpan) == applied.Value)
            Keep(applied, BinaryPrimitives.ReadUInt32BigEndian(record.WrittenSpan[sizeof(ulong)..]));
    }

    /// <summary>
    /// The digest at the last entry, and at earlier indexes that are multiples of growing powers of two, in ascending
    /// order: for example at 32, 40, 44 and 45. So members that are at different entries still have a recent point in
    /// common. Empty without a digest.
    /// </summary>
    public ImmutableArray<DigestPoint> Points => [.. _points];

    private static ReadOnlySpan<byte> RecordKey => "mdigest"u8;

    /// <summary>
    /// Starts from what is cheap to learn about the earlier data: its revision, its size and a sample of its pairs.
    /// </summary>
    public void Restart()
    {
        _points.Clear();
        try
        {
            _checksum = ChecksumOfSample();
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            // A damaged pair must neither stop the member (DAMAGE-2), nor make its data look different.
            _checksum = null;
        }
    }

    /// <summary>
    /// Adds the pairs that an entry wrote, or else the entry itself. The records of leases and users are not added,
    /// because healthy members may differ in those (ADR 0067).
    /// </summary>
    public void Add(in LogEntry entry, ReadOnlySpan<KeyEvent> changes)
    {
        if (_checksum is not { } checksum)
            return;
        if (changes.IsEmpty)
            checksum = Crc32C.Append(checksum, entry.Data.Span);
        foreach (ref readonly var change in changes)
            checksum = Crc32C.Append(checksum, change.KeyValue.Span);
        Keep(entry.Index, checksum);
    }

    /// <summary>Adds the digest's record to the batch that has the consistent index.</summary>
    public void Save()
    {
        if (_points is not [.., var last])
            return;
        Span<byte> record = stackalloc byte[RecordBytes];
        BinaryPrimitives.WriteUInt64BigEndian(record, last.Index.Value);
        BinaryPrimitives.WriteUInt32BigEndian(record[sizeof(ulong)..], last.Checksum);
        _writer.Batch.Put(RecordKey, record);
    }

    private uint ChecksumOfSample()
    {
        var size = _writer.Measure([0], [0]);
        var summary = new ByteWriter();
        summary.WriteVarint((ulong)_writer.Current.Value);
        summary.WriteVarint((ulong)size.Keys);
        summary.WriteVarint((ulong)size.Bytes);
        var checksum = Crc32C.Of(summary.WrittenSpan);
        var pair = new ByteWriter();
        var samples = Math.Min(size.Keys, SampledPairsMax);
        for (var i = 0; i < samples; i++)
        {
            var key = _writer.KeyAt(i * size.Keys / samples, inBytes: false);
            Check.That(_writer.TryGet(key, Revision.Zero, out var version), "a key with a position is live");
            if (version.StoredBytes > SampledPairBytesMax)
                continue;
            pair.Clear();
            _writer.CopyKeyValue(version, pair);
            checksum = Crc32C.Append(checksum, pair.WrittenSpan);
        }

        return checksum;
    }

    private void Keep(LogIndex index, uint checksum)
    {
        while (_points is [.., var last] && Roundness(last.Index) < Roundness(index))
            _points.RemoveAt(_points.Count - 1);
        _points.Add(new DigestPoint(index, checksum));
        _checksum = checksum;
    }

    private static int Roundness(LogIndex index) => BitOperations.TrailingZeroCount(index.Value);
}

/// <summary>A member's digest of what it had applied up to and including an entry.</summary>
public readonly record struct DigestPoint(LogIndex Index, uint Checksum);
