using System.Text;

namespace KvStore.Benchmarks;

/// <summary>
/// Finds gRPC's status in the header blocks of one connection (HPACK, RFC 7541). It must see every block, in order. A
/// header that the server has sent before costs no allocation.
/// </summary>
internal sealed class StatusReader
{
    /// <summary>The static table ends here. It has neither of the two headers of a status.</summary>
    private const int StaticEntries = 61;

    /// <summary>
    /// The dynamic table has 4,096 bytes, and an entry takes at least 32. The server never refers to an entry that it
    /// has evicted, so keeping this many of the newest entries replaces counting their sizes.
    /// </summary>
    private const int DynamicEntriesMax = 128;

    private readonly (string Name, string Value)[] _entries = new (string, string)[DynamicEntriesMax];
    private long _inserted;

    /// <summary>The code is null if the block has no status.</summary>
    public (string? Code, string Message) Read(ReadOnlySpan<byte> block)
    {
        string? code = null;
        var message = "";
        while (!block.IsEmpty)
        {
            var (name, value) = ReadField(ref block);
            if (name == "grpc-status")
                code = value;
            else if (name == "grpc-message")
                message = value;
        }

        return (code, message);
    }

    private (string Name, string Value) ReadField(ref ReadOnlySpan<byte> block)
    {
        var first = block[0];
        if (first >= 0x80)
            return EntryAt(ReadNumber(ref block, prefixBits: 7));
        if (first is >= 0x20 and < 0x40)
        {
            // The server changes the size of the table.
            ReadNumber(ref block, prefixBits: 5);
            return ("", "");
        }

        var isInserted = first >= 0x40;
        var index = ReadNumber(ref block, prefixBits: isInserted ? 6 : 4);
        var name = index == 0 ? ReadText(ref block) : EntryAt(index).Name;
        var field = (name, ReadText(ref block));
        if (isInserted)
            _entries[_inserted++ % DynamicEntriesMax] = field;
        return field;
    }

    private (string Name, string Value) EntryAt(int index) =>
        index <= StaticEntries ? ("", "") : _entries[(_inserted - (index - StaticEntries)) % DynamicEntriesMax];

    private static string ReadText(ref ReadOnlySpan<byte> block)
    {
        var isHuffman = block[0] >= 0x80;
        var length = ReadNumber(ref block, prefixBits: 7);
        var bytes = block[..length];
        block = block[length..];
        return isHuffman ? HuffmanText.Decode(bytes) : Encoding.Latin1.GetString(bytes);
    }

    private static int ReadNumber(ref ReadOnlySpan<byte> block, int prefixBits)
    {
        var mask = (1 << prefixBits) - 1;
        var number = block[0] & mask;
        var hasMore = number == mask;
        var at = 1;
        for (; hasMore; at++)
        {
            number += (block[at] & 0x7f) << (7 * (at - 1));
            hasMore = block[at] >= 0x80;
        }

        block = block[at..];
        return number;
    }
}
