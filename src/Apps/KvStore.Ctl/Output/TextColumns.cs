using System.Globalization;
using System.Text;

namespace KvStore.Ctl;

/// <summary>Fits normal .NET strings without control characters into the columns of a terminal.</summary>
internal static class TextColumns
{
    public static int Width(string text) => text.EnumerateRunes().Sum(Width);

    /// <summary>The spaces that fill a column of this width beside the text.</summary>
    public static string Padding(string text, int width) => new(' ', Math.Max(0, width - Width(text)));

    /// <summary>Removes the middle, because the names in a table often differ only at their end.</summary>
    public static string Shortened(string text, int width)
    {
        if (Width(text) <= width)
            return text;
        var start = Fitting(text.EnumerateRunes(), width / 3);
        var end = Fitting(text.EnumerateRunes().Reverse(), width - (width / 3) - 1);
        return $"{string.Concat(start)}~{string.Concat(end.Reverse())}";
    }

    /// <summary>Breaks text at its spaces, and within words that fit no line. Further lines are indented.</summary>
    public static IEnumerable<string> Wrapped(string text, int width)
    {
        const string Indent = "  ";
        while (Width(text) > width)
        {
            var line = string.Concat(Fitting(text.EnumerateRunes(), width));
            var space = text.LastIndexOf(' ', line.Length);
            var end = space > Indent.Length ? space : line.Length;
            yield return text[..end];
            text = Indent + text[end..].TrimStart(' ');
        }

        yield return text;
    }

    private static IEnumerable<Rune> Fitting(IEnumerable<Rune> runes, int width)
    {
        foreach (var rune in runes)
        {
            width -= Width(rune);
            if (width < 0)
                yield break;
            yield return rune;
        }
    }

    /// <summary>The wide ranges are the main blocks of East Asian scripts and of emoji (Unicode's annex 11).</summary>
    private static int Width(Rune rune) =>
        rune.Value switch
        {
            _ when Rune.GetUnicodeCategory(rune) is UnicodeCategory.NonSpacingMark => 0,
            (>= 0x1100 and <= 0x115F) or (>= 0x2E80 and <= 0xA4CF) or (>= 0xAC00 and <= 0xD7A3) => 2,
            (>= 0xF900 and <= 0xFAFF) or (>= 0xFF00 and <= 0xFF60) or >= 0x1F300 => 2,
            _ => 1,
        };
}
