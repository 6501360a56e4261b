namespace KvStore.Server;

/// <summary>
/// Explains how to correct a file that is not valid YAML. The parser's errors say what it expected, and often name a
/// line far after the wrong one.
/// </summary>
internal static class YamlAdvice
{
    /// <summary>Null if the cause is not known. Then the parser's error is shown.</summary>
    /// <param name="text">The whole file.</param>
    /// <param name="line">The line where the parser stopped, from 1.</param>
    public static (long Line, string Text)? Find(string text, long line)
    {
        var lines = text.ReplaceLineEndings("\n").Split('\n');
        for (var at = Math.Min(line, lines.Length); at >= 1; at--)
        {
            if (OfLine(lines[at - 1].Split('#')[0].Trim(' ')) is { } advice)
                return (at, advice);
        }

        // For a tab, the parser names the first line of the block.
        var tabbed = Array.FindIndex(lines, static written =>
            written.TrimStart(' ') is ['\t', .. var rest] && rest.Trim() is not ("" or ['#', ..])
        );
        return tabbed < 0 ? null : (tabbed + 1, "indent with spaces, not with a tab");
    }

    private static string? OfLine(string written)
    {
        if (written.StartsWith("```", StringComparison.Ordinal))
            return "remove the marks of a code block (```)";
        if (OddCharacters.Describe(written) is { } odd)
            return odd;
        if (written is ['"', .., '"'] && written.Contains(": ", StringComparison.Ordinal))
            return "the whole line is in quotation marks, which spreadsheets add; remove them";
        if (written is [.., ',' or ';'] && written.TrimEnd(',', ';') is "" or [.., ':'])
            return "remove the separators at the end of the line, which spreadsheets add";
        return
            written.Split(':', 2) is [var key, [not ' ', ..]]
            && ConfigFileKeys.FlagOf(key.ToLowerInvariant()) is not null
            ? $"write a space after \"{key}:\""
            : null;
    }
}
