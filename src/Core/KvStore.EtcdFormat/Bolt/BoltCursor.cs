using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>
/// Iterates over one tree of a file, from its first key to its last. The spans are valid until the next move.
/// </summary>
internal sealed class BoltCursor
{
    /// <summary>
    /// With two children per branch, this depth is enough for 2^48 leaves. A deeper tree must contain a loop.
    /// </summary>
    private const int DepthMax = 48;

    /// <summary>
    /// How many transactions one move may try, each newer than the last, in a file that etcd is writing. A move reads
    /// few pages, so the second attempt usually succeeds.
    /// </summary>
    private const int TransactionsMax = 100;

    private readonly FindRoot _findRoot;
    private readonly List<Frame> _path = [];
    private readonly ByteWriter _previous = new();
    private BoltFile _file;
    private bool _hasBegun;
    private ulong _visited;
    private int _depth;
    private bool _isFirst = true;
    private (int Key, int KeyBytes, int Value, int ValueBytes) _at;

    public BoltCursor(BoltFile file, FindRoot findRoot) => (_file, _findRoot) = (file, findRoot);

    /// <summary>
    /// Finds the tree's root in the transaction that the file shows. A small bucket has no page of its own, but is
    /// stored inline in its parent's page.
    /// </summary>
    public delegate (ulong Page, byte[]? Inline) FindRoot(BoltFile file);

    public ReadOnlySpan<byte> Key => _path[_depth - 1].Buffer.AsSpan(_at.Key, _at.KeyBytes);

    public ReadOnlySpan<byte> Value => _path[_depth - 1].Buffer.AsSpan(_at.Value, _at.ValueBytes);

    /// <summary>The file offset of the current key. The value follows the key. Invalid in an inline bucket.</summary>
    public long KeyOffset => ((long)_path[_depth - 1].Id * _file.PageBytes) + _at.Key;

    public bool IsBucket { get; private set; }

    public bool MoveNext()
    {
        for (var transactions = 1; ; transactions++)
        {
            try
            {
                if (!_hasBegun)
                    Begin();
                return Advance();
            }
            catch (StorageException) when (transactions < TransactionsMax && _file.IsOutdated)
            {
                _file = _file.Newest();
                _hasBegun = false;
            }
        }
    }

    /// <summary>Positions the cursor before the first key that it has not returned yet.</summary>
    private void Begin()
    {
        var (root, inline) = _findRoot(_file);
        _depth = 0;
        _visited = 0;
        if (inline is null)
            Enter(root);
        else
            EnterInline(inline);
        while (!_isFirst)
        {
            var frame = _path[_depth - 1];
            while (
                frame.Next < frame.Count && frame.KeyAt(_file, frame.Next).SequenceCompareTo(_previous.WrittenSpan) <= 0
            )
                frame.Next++;
            if (frame.IsLeaf || frame.Next == 0)
                break;
            Enter(frame.ChildAt(_file, frame.Next - 1));
        }

        _hasBegun = true;
    }

    private bool Advance()
    {
        while (_depth > 0)
        {
            var frame = _path[_depth - 1];
            if (frame.Next == frame.Count)
            {
                _depth--;
                continue;
            }

            var index = frame.Next++;
            if (!frame.IsLeaf)
            {
                Enter(frame.ChildAt(_file, index));
                continue;
            }

            (_at, IsBucket) = frame.ElementAt(_file, index);
            CheckOrder(frame.Id);
            return true;
        }

        return false;
    }

    private void Enter(ulong id)
    {
        if (_depth == DepthMax || ++_visited > _file.Pages)
            throw _file.Corrupt(id, "the tree contains a loop");
        var frame = FrameAt(_depth);
        var length = _file.ReadPage(id, ref frame.Buffer);
        frame.Begin(_file, id, length);
        _depth++;
    }

    private void EnterInline(byte[] page)
    {
        var frame = FrameAt(0);
        frame.Buffer = page;
        frame.Begin(_file, 0, page.Length);
        if (!frame.IsLeaf)
            throw _file.Corrupt(0, "an inline bucket is not a single leaf");
        _depth = 1;
    }

    private void CheckOrder(ulong page)
    {
        if (!_isFirst && Key.SequenceCompareTo(_previous.WrittenSpan) <= 0)
            throw _file.Corrupt(page, "keys are out of order");
        _isFirst = false;
        _previous.Clear();
        _previous.Write(Key);
    }

    private Frame FrameAt(int depth)
    {
        if (depth == _path.Count)
            _path.Add(new Frame());
        return _path[depth];
    }

    /// <summary>
    /// One page on the path from the root to the current key. Its buffer is reused for the next page of the same level.
    /// </summary>
    private sealed class Frame
    {
        public byte[] Buffer = [];
        private int _length;

        public ulong Id { get; private set; }

        public int Count { get; private set; }

        public bool IsLeaf { get; private set; }

        public int Next { get; set; }

        public void Begin(BoltFile file, ulong id, int length)
        {
            if (length < BoltFormat.PageHeaderBytes || BinaryPrimitives.ReadUInt64LittleEndian(Buffer) != id)
                throw file.Corrupt(id, "it has the wrong page number");
            var flags = BinaryPrimitives.ReadUInt16LittleEndian(Buffer.AsSpan(8));
            if (flags is not (BoltFormat.LeafFlag or BoltFormat.BranchFlag))
                throw file.Corrupt(id, "it is neither a branch nor a leaf");
            Id = id;
            IsLeaf = flags == BoltFormat.LeafFlag;
            Count = BinaryPrimitives.ReadUInt16LittleEndian(Buffer.AsSpan(10));
            Next = 0;
            _length = length;
            if (DataAt > length)
                throw file.Corrupt(id, "it is too short for its elements");
        }

        public ulong ChildAt(BoltFile file, int index)
        {
            KeyAt(file, index);
            return BinaryPrimitives.ReadUInt64LittleEndian(Element(index)[8..]);
        }

        /// <summary>The key of an element. In a branch page, that is the first key of the child.</summary>
        public ReadOnlySpan<byte> KeyAt(BoltFile file, int index)
        {
            var element = Element(index)[(IsLeaf ? 4 : 0)..];
            var keyBytes = BinaryPrimitives.ReadUInt32LittleEndian(element[4..]);
            return Buffer.AsSpan(
                OffsetOf(file, index, BinaryPrimitives.ReadUInt32LittleEndian(element), keyBytes, 0),
                (int)keyBytes
            );
        }

        public ((int Key, int KeyBytes, int Value, int ValueBytes) At, bool IsBucket) ElementAt(
            BoltFile file,
            int index
        )
        {
            var element = Element(index);
            var flags = BinaryPrimitives.ReadUInt32LittleEndian(element);
            if (flags is not (0 or BoltFormat.BucketElement))
                throw file.Corrupt(Id, "an element has an unknown kind");
            var keyBytes = BinaryPrimitives.ReadUInt32LittleEndian(element[8..]);
            var valueBytes = BinaryPrimitives.ReadUInt32LittleEndian(element[12..]);
            var key = OffsetOf(
                file,
                index,
                BinaryPrimitives.ReadUInt32LittleEndian(element[4..]),
                keyBytes,
                valueBytes
            );
            return ((key, (int)keyBytes, key + (int)keyBytes, (int)valueBytes), flags == BoltFormat.BucketElement);
        }

        private int DataAt => BoltFormat.PageHeaderBytes + (Count * BoltFormat.ElementBytes);

        private ReadOnlySpan<byte> Element(int index) =>
            Buffer.AsSpan(BoltFormat.PageHeaderBytes + (index * BoltFormat.ElementBytes), BoltFormat.ElementBytes);

        /// <summary>
        /// The start of an element's bytes. They must come after all elements and lie within the page.
        /// </summary>
        private int OffsetOf(BoltFile file, int index, uint position, uint keyBytes, uint valueBytes)
        {
            var at = BoltFormat.PageHeaderBytes + ((long)index * BoltFormat.ElementBytes) + position;
            if (at < DataAt || at + keyBytes + valueBytes > _length)
                throw file.Corrupt(Id, "an element lies outside the page");
            return (int)at;
        }
    }
}
