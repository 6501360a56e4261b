using System.Buffers.Binary;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>
/// Writes a bbolt file from start to end, from sorted buckets with sorted keys. A full page is written and added to its
/// parent, so only one page per level is in memory. The first pages name the root's position, which is known only at
/// the end. So the caller must write the same keys twice, the first time only to get the layout.
/// </summary>
internal sealed class BoltWriter
{
    private readonly ByteWriter _output;
    private readonly BoltPageBuilder _root = new(BoltFormat.LeafFlag);
    private readonly ByteWriter _previous = new();
    private List<BoltPageBuilder>? _levels;
    private byte[] _bucket = [];
    private ulong _next = BoltFormat.FirstPage;

    /// <param name="output">Receives whole pages. The caller may empty it at any time.</param>
    /// <param name="layout">The layout from an earlier run over the same keys; default in the first run.</param>
    public BoltWriter(ByteWriter output, BoltLayout layout)
    {
        _output = output;
        var head = output.Take((int)BoltFormat.FirstPage * BoltFormat.PageBytes);
        head.Clear();
        BoltFormat.WriteMeta(head, 0, layout);
        BoltFormat.WriteMeta(head[BoltFormat.PageBytes..], 1, layout);
        // No page is free, so the freelist is empty.
        BoltFormat.WritePageHeader(head[(2 * BoltFormat.PageBytes)..], 2, BoltFormat.FreelistFlag, 0, 0);
    }

    public void BeginBucket(ReadOnlySpan<byte> name)
    {
        Check.That(
            _levels is null && _bucket.AsSpan().SequenceCompareTo(name) < 0,
            "buckets are written one after the other, sorted by name"
        );
        _bucket = name.ToArray();
        _previous.Clear();
        _levels = [new BoltPageBuilder(BoltFormat.LeafFlag)];
    }

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => value.CopyTo(Reserve(key, value.Length));

    /// <summary>Adds a key, and returns the space for its value. The first run need not fill that space.</summary>
    public Span<byte> Reserve(ReadOnlySpan<byte> key, int valueBytes)
    {
        Check.That(
            _levels is not null && _previous.WrittenSpan.SequenceCompareTo(key) < 0,
            "the keys of a bucket are sorted and unique"
        );
        _previous.Clear();
        _previous.Write(key);
        if (!_levels[0].HasRoomFor(key.Length, valueBytes))
            Emit(0, isLast: false);
        return _levels[0].Add(key, valueBytes, elementFlags: 0, child: 0);
    }

    public void EndBucket()
    {
        Check.That(_levels is not null, "only an open bucket is ended");
        // Every level lists the pages of the level below. The first level with only one page is the root. An empty
        // bucket has one empty leaf.
        ulong root;
        var level = 0;
        do root = Emit(level, isLast: true);
        while (_levels[level++].Pages > 1);

        _levels = null;
        Check.That(
            _root.HasRoomFor(_bucket.Length, BoltFormat.BucketBytes),
            "the names of the buckets fit in one page"
        );
        var value = _root.Add(_bucket, BoltFormat.BucketBytes, BoltFormat.BucketElement, child: 0);
        value.Clear();
        BinaryPrimitives.WriteUInt64LittleEndian(value, root);
    }

    /// <summary>Writes the last page, which lists the buckets.</summary>
    public BoltLayout Finish()
    {
        Check.That(_levels is null, "the last bucket has ended");
        var root = _next;
        _next += (ulong)_root.Emit(_output, root);
        return new BoltLayout(root, _next);
    }

    private ulong Emit(int level, bool isLast)
    {
        var page = _levels![level];
        if (_levels.Count == level + 1)
            _levels.Add(new BoltPageBuilder(BoltFormat.BranchFlag));
        var above = _levels[level + 1];
        // The last page of a level joins the current branch page even if that is full. It would be the only child of a
        // new branch page, and bbolt panics if a deletion shrinks a page that has no sibling.
        if (!isLast && !above.HasRoomFor(page.FirstKey.Length, 0))
            Emit(level + 1, isLast: false);
        var id = _next;
        above.Add(page.FirstKey, valueBytes: 0, elementFlags: 0, id);
        _next += (ulong)page.Emit(_output, id);
        return id;
    }
}

/// <summary>The contents of the meta pages: the position of the root, and the number of pages in the file.</summary>
internal readonly record struct BoltLayout(ulong Root, ulong Pages);
