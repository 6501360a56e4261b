using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Encodes a frozen copy of the member's store as the objects of a base. No cursor of the store stays open between two
/// objects.
/// </summary>
internal sealed class BaseFrames
{
    private readonly IOrderedStore _store;
    private readonly ByteWriter _body;
    private readonly int _partBytes;

    /// <summary>
    /// The table that is being read. <c>RecordTable.None</c> means the key versions, which are read first.
    /// </summary>
    private RecordTable _table = RecordTable.None;
    private byte[]? _from;
    private Revision _last = new(1);

    private BaseFrames(IOrderedStore store, ByteWriter body, int partBytes) =>
        (_store, _body, _partBytes) = (store, body, partBytes);

    /// <summary>
    /// Yields the parts, and then the manifest, which gets <paramref name="header"/> with the revision filled in. Each
    /// frame is valid until the next.
    /// </summary>
    public static IEnumerable<ArchiveFrame> Of(
        IOrderedStore store,
        FrameHeader header,
        ulong id,
        int partBytes,
        FrameCodec codec,
        ByteWriter body,
        ArchiveKeys keys,
        Func<ulong> random
    )
    {
        var frames = new BaseFrames(store, body, partBytes);
        var (compacted, swept) = StoredRevisions.ReadCompaction(store);
        var manifest = new BaseManifest([], compacted, swept);
        while (frames.FillPart())
        {
            var ofPart = new FrameHeader
            {
                Kind = FrameKind.Part,
                History = header.History,
                Number = manifest.Parts.Count,
            };
            var part = codec.Seal(
                ArchiveNames.OfPart(header.History, id, ofPart.Number),
                ofPart,
                body.WrittenSpan,
                keys,
                random
            );
            manifest.Parts.Add(part.Hash);
            yield return part;
        }

        // A store's revision is never below its compacted revision, even if no key version of that revision is left
        // (M8).
        header = header with
        {
            End = header.End with { Revision = compacted > frames._last ? compacted : frames._last },
        };
        manifest.Write(body);
        yield return codec.Seal(
            ArchiveNames.OfBase(header.History, header.Number, header.Span, header.Position, id),
            header,
            body.WrittenSpan,
            keys,
            random
        );
    }

    private bool FillPart()
    {
        _body.Clear(2 * _partBytes);
        while (_table <= RecordTable.Settings && CopyTable())
        {
            _table++;
            _from = null;
        }
        return _body.WrittenCount > 0;
    }

    /// <summary>Copies the rest of the current table into the part. False if the part became full first.</summary>
    private bool CopyTable()
    {
        var prefix = _table == RecordTable.None ? StoredRevisions.Prefix : ArchivedRecord.PrefixOf(_table);
        using var scan = _store.Scan(_from ?? prefix, [.. prefix[..^1], (byte)(prefix[^1] + 1)]);
        while (scan.MoveNext())
        {
            if (_body.WrittenCount > 0 && (long)_body.WrittenCount + scan.Value.Length > _partBytes)
            {
                _from = scan.Key.ToArray();
                return false;
            }

            if (_table != RecordTable.None)
            {
                ArchivedRecord.Write(_body, BaseManifest.RecordField, _table, scan.Key, scan.Value, isDeleted: false);
                continue;
            }

            var revision = StoredRevisions.PlaceOf(scan.Key);
            ArchivedVersion.Write(_body, BaseManifest.VersionField, revision, scan.Value);
            _last = revision.Main;
        }

        return true;
    }
}
