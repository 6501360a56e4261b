using System.Text;

namespace KvStore.Benchmarks;

/// <summary>
/// Decodes HPACK's Huffman code (RFC 7541, appendix B) for printable ASCII, which is all that gRPC puts into headers.
/// </summary>
internal static class HuffmanText
{
    // The code is canonical: the codes of each length count up, in the order of their symbols.
    private static readonly string[] _symbolsByBits =
    [
        "",
        "",
        "",
        "",
        "",
        "012aceiost",
        " %-./3456789=A_bdfghlmnpru",
        ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz",
        "&*,;XZ",
        "",
        "!\"()?",
        "'+|",
        "#>",
        "\0$@[]~",
        "^}",
        "<`{",
        "",
        "",
        "",
        "\\",
    ];

    public static string Decode(ReadOnlySpan<byte> coded)
    {
        var text = new StringBuilder();
        var bits = 0;
        // How far the bits so far are above the first code of their length.
        var rank = 0;
        for (var at = 0; at < coded.Length * 8; at++)
        {
            if (++bits == _symbolsByBits.Length)
                throw new InvalidDataException("a header is not printable ASCII");
            var bit = (coded[at / 8] >> (7 - (at % 8))) & 1;
            rank = (2 * rank) + bit;
            var symbols = _symbolsByBits[bits];
            if (rank >= symbols.Length)
            {
                rank -= symbols.Length;
                continue;
            }

            text.Append(symbols[rank]);
            bits = 0;
            rank = 0;
        }

        return text.ToString();
    }
}
