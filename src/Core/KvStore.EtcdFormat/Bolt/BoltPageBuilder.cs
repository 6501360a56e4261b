using System.Buffers.Binary;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>
/// Builds the pages of one level of a tree, from left to right: contains the current page and counts the finished ones.
/// </summary>
internal sealed class BoltPageBuilder(ushort flags)
{
    /// <summary>
    /// A leaf takes further overflow pages while its padding exceeds its size divided by this number.
    /// </summary>
    private const int PaddingParts = 16;

    /// <summary>A leaf grows only up to this size, at which its padding is always small enough.</summary>
    private const int GrownLeafBytesMax = PaddingParts * BoltFormat.PageBytes;

    // A branch page takes at least two children, so that each level halves the number of pages. Otherwise keys that
    // fill whole pages would make the tree endlessly high.
    private readonly int _elementsMin = flags == BoltFormat.BranchFlag ? 2 : 1;
    private readonly ByteWriter _data = new(BoltFormat.PageBytes);
    private readonly List<(uint Flags, int KeyBytes, int ValueBytes, ulong Child)> _elements = [];

    public ulong Pages { get; private set; }

    public bool IsEmpty => _elements.Count == 0;

    public ReadOnlySpan<byte> FirstKey => IsEmpty ? default : _data.WrittenSpan[.._elements[0].KeyBytes];

    /// <summary>
    /// A leaf may span several pages, as bbolt's own do. Otherwise each record of a little over half a page would take
    /// a whole one.
    /// </summary>
    public bool HasRoomFor(int keyBytes, int valueBytes)
    {
        var needed = (long)UsedBytes + BoltFormat.ElementBytes + keyBytes + valueBytes;
        var padded = (long)UsedPages * BoltFormat.PageBytes;
        if (_elements.Count < _elementsMin || needed <= padded)
            return true;
        var isWasteful = (padded - UsedBytes) * PaddingParts > padded;
        return flags == BoltFormat.LeafFlag && isWasteful && needed <= GrownLeafBytesMax;
    }

    /// <summary>Adds an element, and returns the space for its value.</summary>
    public Span<byte> Add(ReadOnlySpan<byte> key, int valueBytes, uint elementFlags, ulong child)
    {
        _elements.Add((elementFlags, key.Length, valueBytes, child));
        _data.Write(key);
        return _data.Take(valueBytes);
    }

    /// <summary>
    /// Appends the current page to the output, padded to a multiple of the page size, and starts the next page. Returns
    /// the number of file pages used, including overflow pages.
    /// </summary>
    public int Emit(ByteWriter output, ulong id)
    {
        var used = UsedBytes;
        var pages = UsedPages;
        var page = output.Take(pages * BoltFormat.PageBytes);
        page[used..].Clear();
        BoltFormat.WritePageHeader(page, id, flags, _elements.Count, pages - 1);
        var dataAt = BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * _elements.Count);
        _data.WrittenSpan.CopyTo(page[dataAt..]);
        for (var i = 0; i < _elements.Count; i++)
        {
            var elementAt = BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * i);
            WriteElement(page.Slice(elementAt, BoltFormat.ElementBytes), dataAt - elementAt, _elements[i]);
            dataAt += _elements[i].KeyBytes + _elements[i].ValueBytes;
        }

        _elements.Clear();
        _data.Clear();
        Pages++;
        return pages;
    }

    private int UsedBytes =>
        BoltFormat.PageHeaderBytes + (BoltFormat.ElementBytes * _elements.Count) + _data.WrittenCount;

    private int UsedPages => (UsedBytes + BoltFormat.PageBytes - 1) / BoltFormat.PageBytes;

    private void WriteElement(
        Span<byte> element,
        int position,
        (uint Flags, int KeyBytes, int ValueBytes, ulong Child) from
    )
    {
        if (flags == BoltFormat.BranchFlag)
        {
            BinaryPrimitives.WriteInt32LittleEndian(element, position);
            BinaryPrimitives.WriteInt32LittleEndian(element[4..], from.KeyBytes);
            BinaryPrimitives.WriteUInt64LittleEndian(element[8..], from.Child);
            return;
        }

        BinaryPrimitives.WriteUInt32LittleEndian(element, from.Flags);
        BinaryPrimitives.WriteInt32LittleEndian(element[4..], position);
        BinaryPrimitives.WriteInt32LittleEndian(element[8..], from.KeyBytes);
        BinaryPrimitives.WriteInt32LittleEndian(element[12..], from.ValueBytes);
    }
}
