using System.ComponentModel;
using System.Text;

namespace KvStore.Grpc;

/// <summary>The Huffman code of HPACK (RFC 7541, appendix B), only for the characters of a host and a port.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class AuthorityHuffman
{
    private const int BitsMin = 5;
    private const int BitsMax = 13;

    /// <summary>The padding is shorter than a byte and consists of ones (RFC 7541, section 5.2).</summary>
    private const int PaddingMax = 7;

    // Huffman codes by length. Each row's characters have consecutive codes, from its first code on.
    private static readonly (int Bits, int First, string Characters)[] _codes =
    [
        (5, 0b00000, "012aceiost"),
        (6, 0b010101, "%-./3456789"),
        (6, 0b100001, "A_bdfghlmnpru"),
        (7, 0b1011100, ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
        (8, 0b11111100, "XZ"),
        (13, 0b1111111111011, "[]"),
    ];

    private static readonly Dictionary<(int Bits, int Code), char> _characters = _codes
        .SelectMany(static row => row.Characters.Select((character, i) => ((row.Bits, row.First + i), character)))
        .ToDictionary(static pair => pair.Item1, static pair => pair.character);

    /// <summary>Decodes the text. Null if it has an unsupported character or invalid padding.</summary>
    public static string? Decode(ReadOnlySpan<byte> coded)
    {
        var text = new StringBuilder(coded.Length * 8 / BitsMin);
        var code = 0;
        var bits = 0;
        for (var i = 0; i < coded.Length * 8; i++)
        {
            code = (code << 1) | ((coded[i / 8] >> (7 - (i % 8))) & 1);
            bits++;
            if (_characters.TryGetValue((bits, code), out var character))
            {
                text.Append(character);
                code = 0;
                bits = 0;
            }
            else if (bits == BitsMax)
            {
                return null;
            }
        }

        return bits <= PaddingMax && code == (1 << bits) - 1 ? text.ToString() : null;
    }
}
