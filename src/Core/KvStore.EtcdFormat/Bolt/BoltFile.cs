using System.Buffers.Binary;
using System.Text;
using KvStore.Platform;

namespace KvStore.EtcdFormat;

/// <summary>
/// A bbolt file, opened only for reading. The file is not trusted: every length, position and page number is checked
/// before it is used. Errors are a <see cref="StorageException"/> with the page number.
/// </summary>
/// <remarks>
/// An instance shows one transaction. If etcd is using the file, it may overwrite that transaction's pages as soon as
/// it commits the next. A read then fails, and the cursor continues in the newest transaction.
/// </remarks>
internal sealed class BoltFile
{
    private readonly IFile _file;
    private readonly string _name;
    private readonly bool _isInUse;
    private readonly ulong _root;
    private readonly ulong _txid;

    private BoltFile(IFile file, string name, bool isInUse, (int PageBytes, ulong Root, ulong Pages, ulong Txid) meta)
    {
        _file = file;
        _name = name;
        _isInUse = isInUse;
        (PageBytes, _root, Pages, _txid) = meta;
    }

    public int PageBytes { get; }

    /// <summary>The number of pages that are or were in use. The file may be longer.</summary>
    public ulong Pages { get; }

    public long TotalBytes => (long)Pages * PageBytes;

    /// <summary>
    /// True if etcd is using the file, and has committed a later transaction than this instance shows.
    /// </summary>
    internal bool IsOutdated => _isInUse && (HasLaterMeta(0) || HasLaterMeta(PageBytes));

    public static BoltFile Open(IFile file, string name, bool isInUse)
    {
        var best = default((int PageBytes, ulong Root, ulong Pages, ulong Txid));
        for (var pageBytes = BoltFormat.PageBytesMin; pageBytes <= BoltFormat.PageBytesMax; pageBytes *= 2)
        {
            foreach (var at in new long[] { 0, pageBytes })
            {
                // Try the second meta page at every page size, because the first one may be damaged.
                if (
                    TryReadMeta(file, at, out var meta)
                    && (at == 0 || meta.PageBytes == pageBytes)
                    && (best.PageBytes == 0 || meta.Txid > best.Txid)
                )
                    best = meta;
            }
        }

        if (best.PageBytes == 0)
            throw new StorageException(
                StorageFailure.Corrupt,
                $"{name}: not a snapshot: neither of its two meta pages is valid"
            );
        if (best.Pages > (ulong)(file.Length / best.PageBytes))
            throw new StorageException(
                StorageFailure.Corrupt,
                $"{name}: the file is truncated: it has {file.Length} bytes, but should have {best.Pages} pages of {best.PageBytes} bytes"
            );
        return new BoltFile(file, name, isInUse, best);
    }

    /// <summary>The buckets, sorted by name.</summary>
    public IReadOnlyList<BoltBucket> Buckets()
    {
        var buckets = new List<BoltBucket>();
        var cursor = new BoltCursor(this, static file => (file._root, null));
        while (cursor.MoveNext())
        {
            if (!cursor.IsBucket || cursor.Value.Length < BoltFormat.BucketBytes)
                throw Corrupt(_root, "a record of the root page is not a bucket");
            var root = BinaryPrimitives.ReadUInt64LittleEndian(cursor.Value);
            var inline = root == 0 ? cursor.Value[BoltFormat.BucketBytes..].ToArray() : null;
            buckets.Add(new BoltBucket(Encoding.UTF8.GetString(cursor.Key), cursor.Key.ToArray(), root, inline));
        }

        return buckets;
    }

    public BoltCursor Scan(BoltBucket bucket) =>
        new(this, file => file == this ? (bucket.Root, bucket.Inline) : file.RootOf(bucket.Name));

    internal BoltFile Newest() => Open(_file, _name, _isInUse);

    /// <summary>Reads a page with its overflow pages into a buffer, which grows if necessary.</summary>
    internal int ReadPage(ulong id, ref byte[] buffer)
    {
        if (id < 2 || id >= Pages)
            throw Corrupt(id, "the page does not exist");
        if (buffer.Length < PageBytes)
            buffer = new byte[PageBytes];
        Fill(id, 0, buffer.AsSpan(0, PageBytes));
        var overflow = BinaryPrimitives.ReadUInt32LittleEndian(buffer.AsSpan(12));
        if (overflow >= Pages - id)
            throw Corrupt(id, "it extends beyond the end of the file");
        var length = checked((overflow + 1L) * PageBytes);
        if (length > Array.MaxLength)
            throw Corrupt(id, "it is too large");
        if (overflow == 0)
            return PageBytes;
        if (buffer.Length < length)
            Array.Resize(ref buffer, (int)length);
        Fill(id, PageBytes, buffer.AsSpan(PageBytes, (int)length - PageBytes));
        return (int)length;
    }

    /// <summary>Reads bytes that a cursor has shown before. False if the file no longer has them.</summary>
    internal bool TryReadAt(long offset, Span<byte> destination) =>
        _file.ReadAt(offset, destination) == destination.Length;

    internal StorageException Corrupt(ulong page, string what) =>
        new(StorageFailure.Corrupt, $"{_name}: page {page}: {what}");

    private void Fill(ulong page, int from, Span<byte> buffer)
    {
        if (_file.ReadAt(((long)page * PageBytes) + from, buffer) != buffer.Length)
            throw Corrupt(page, "the file ends within the page");
        if (IsOutdated)
            throw new StorageException(StorageFailure.Io, $"{_name} changes faster than it can be read; try again");
    }

    private (ulong Page, byte[]? Inline) RootOf(string name) =>
        EtcdFile.Find(Buckets(), name) is { } bucket
            ? (bucket.Root, bucket.Inline)
            : throw Corrupt(_root, $"the bucket {name} is gone");

    private bool HasLaterMeta(long at) => TryReadMeta(_file, at, out var meta) && meta.Txid > _txid;

    private static bool TryReadMeta(IFile file, long at, out (int PageBytes, ulong Root, ulong Pages, ulong Txid) meta)
    {
        meta = default;
        Span<byte> page = stackalloc byte[BoltFormat.PageHeaderBytes + BoltFormat.MetaBytes];
        if (file.ReadAt(at, page) != page.Length)
            return false;
        var body = page[BoltFormat.PageHeaderBytes..];
        var isMeta =
            BinaryPrimitives.ReadUInt32LittleEndian(body) == BoltFormat.Magic
            && BinaryPrimitives.ReadUInt32LittleEndian(body[4..]) == BoltFormat.Version
            && BinaryPrimitives.ReadUInt64LittleEndian(body[56..]) == BoltFormat.Sum(body[..56]);
        var pageBytes = BinaryPrimitives.ReadUInt32LittleEndian(body[8..]);
        var pages = BinaryPrimitives.ReadUInt64LittleEndian(body[40..]);
        if (
            !isMeta
            || pageBytes is < BoltFormat.PageBytesMin or > BoltFormat.PageBytesMax
            || pages > long.MaxValue / BoltFormat.PageBytesMax
        )
            return false;
        meta = (
            (int)pageBytes,
            BinaryPrimitives.ReadUInt64LittleEndian(body[16..]),
            pages,
            BinaryPrimitives.ReadUInt64LittleEndian(body[48..])
        );
        return true;
    }
}

/// <summary>A bucket of a file: the page number of its root, or the page itself if the bucket is small.</summary>
internal sealed record BoltBucket(string Name, ReadOnlyMemory<byte> NameBytes, ulong Root, byte[]? Inline);
