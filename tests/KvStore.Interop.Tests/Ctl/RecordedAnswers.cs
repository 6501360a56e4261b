using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// The recorded output of a script run by etcdctl against etcd. Neither program changes, so the output is kept beside
/// the script in NAME-answers.txt. After changing a script, run with KVSTORE_REWRITE=1 to record it again.
/// </summary>
/// <remarks>
/// A step begins with "> " and its command line, or with "! " if the step needs no server. The output follows, with
/// each non-empty line indented by two spaces. \xNN is a byte that is not text, and \c marks output that ends without a
/// newline.
/// </remarks>
internal static partial class RecordedAnswers
{
    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    /// <param name="script">The script's path within this project, without its extension.</param>
    /// <param name="askAsync">Runs the script with etcdctl against etcd.</param>
    public static async Task<IReadOnlyList<ScriptStep>> OfAsync(
        string script,
        Func<Task<IReadOnlyList<ScriptStep>>> askAsync
    )
    {
        var path = Path.Combine(Checkout.Root, $"tests/KvStore.Interop.Tests/{script}-answers.txt");
        if (Environment.GetEnvironmentVariable("KVSTORE_REWRITE") == "1")
            await File.WriteAllLinesAsync(path, (await askAsync().ConfigureAwait(false)).Select(Written))
                .ConfigureAwait(false);
        return Read(await File.ReadAllLinesAsync(path).ConfigureAwait(false));
    }

    private static string Written(ScriptStep step)
    {
        var lines = step.Result.Split('\n').Select(Escaped).ToList();
        if (lines[^1].Length == 0)
            lines.RemoveAt(lines.Count - 1);
        else
            lines[^1] += "\\c";
        return string.Join(
            '\n',
            lines
                .Select(line => line.Length == 0 ? "" : "  " + line)
                .Prepend((step.NeedsNoServer ? "! " : "> ") + step.Title)
        );
    }

    private static List<ScriptStep> Read(string[] lines)
    {
        var steps = new List<ScriptStep>();
        for (var i = 0; i < lines.Length; )
        {
            var title = lines[i++];
            var answer = new StringBuilder();
            for (
                ;
                i < lines.Length && (lines[i].Length == 0 || lines[i].StartsWith("  ", StringComparison.Ordinal));
                i++
            )
                answer.Append(lines[i].AsSpan(Math.Min(2, lines[i].Length))).Append('\n');
            steps.Add(
                new ScriptStep(
                    title[2..],
                    Bytes(answer.ToString().Replace("\\c\n", "", StringComparison.Ordinal)),
                    NeedsNoServer: title[0] == '!',
                    IsByKvctl: false
                )
            );
        }

        return steps;
    }

    /// <summary>
    /// Escapes a line of output, which has one char for each byte. Valid UTF-8 is written as readable text.
    /// </summary>
    private static string Escaped(string line)
    {
        line = line.Replace("\\", "\\x5c", StringComparison.Ordinal);
        try
        {
            return Control().Replace(_strict.GetString(Encoding.Latin1.GetBytes(line)), Hex);
        }
        catch (DecoderFallbackException)
        {
            return NotAscii().Replace(line, Hex);
        }
    }

    private static string Hex(Match match) => $"\\x{(int)match.Value[0]:x2}";

    private static string Bytes(string text) =>
        Escape()
            .Replace(Encoding.Latin1.GetString(_strict.GetBytes(text)), match =>
                (
                    (char)byte.Parse(match.ValueSpan[2..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
                ).ToString()
            );

    // Control characters above 0x7f are not matched: they take two bytes in UTF-8, and \xNN stands for one byte.
    [GeneratedRegex(@"[\x00-\x1f\x7f]")]
    private static partial Regex Control();

    [GeneratedRegex(@"[^\x20-\x7e]")]
    private static partial Regex NotAscii();

    [GeneratedRegex(@"\\x[0-9a-f]{2}")]
    private static partial Regex Escape();
}
