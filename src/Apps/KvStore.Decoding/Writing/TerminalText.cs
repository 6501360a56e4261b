using System.Globalization;
using System.Text;

namespace KvStore.Decoding;

/// <summary>
/// Makes text from the store safe to print: it cannot move the cursor, send commands or reorder what is around it.
/// </summary>
public static class TerminalText
{
    private const int DumpWidth = 16;

    /// <summary>Escapes unsafe characters, including line breaks and tabs.</summary>
    public static string Line(string text) => Escaped(text, keepsLines: false);

    internal static string Lines(string text) => Escaped(text, keepsLines: true);

    /// <summary>
    /// Control characters, bidirectional marks, Unicode's separators of lines and paragraphs, and the byte order mark.
    /// </summary>
    internal static bool IsUnsafe(int character) =>
        character
            is < 0x20
                or (>= 0x7F and <= 0x9F)
                or 0x61C
                or 0x200E
                or 0x200F
                or (>= 0x2028 and <= 0x202E)
                or (>= 0x2066 and <= 0x2069)
                or 0xFEFF;

    /// <summary>
    /// Writes a hex dump: each line has an offset, 16 bytes in hexadecimal, and their printable ASCII.
    /// </summary>
    internal static void Dump(ReadOnlySpan<byte> bytes, TextWriter output)
    {
        for (var offset = 0; offset < bytes.Length; offset += DumpWidth)
        {
            var row = bytes.Slice(offset, Math.Min(DumpWidth, bytes.Length - offset)).ToArray();
            var hex = BitConverter.ToString(row).Replace('-', ' ').ToLowerInvariant();
            var letters = new string(Array.ConvertAll(row, static b => b is >= 0x20 and < 0x7F ? (char)b : '.'));
            output.Write(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"{offset:x8}  {hex, -((3 * DumpWidth) - 1)}  |{letters}|\n"
                )
            );
        }
    }

    private static string Escaped(string text, bool keepsLines)
    {
        var safe = new StringBuilder(text.Length);
        foreach (var character in text)
        {
            if (!IsUnsafe(character) || (keepsLines && character is '\n' or '\t'))
                safe.Append(character);
            else
                JsonText.AppendEscape(safe, character);
        }

        return safe.ToString();
    }
}
