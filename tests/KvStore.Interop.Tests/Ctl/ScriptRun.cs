using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;

namespace KvStore.Interop.Tests;

/// <summary>
/// Runs a script with one tool against one server and keeps each line's output, without the random parts.
/// </summary>
/// <param name="tool">The tool that runs the script.</param>
/// <param name="endpoint">The server's endpoint, or empty for a script without a server.</param>
/// <param name="folder">Where the tool runs: files that a script names are made there.</param>
/// <param name="cluster">The cluster that lines may refer to; null for one member in clear text.</param>
internal sealed partial class ScriptRun(ScriptTool tool, string endpoint, string folder, ScriptCluster? cluster = null)
{
    /// <summary>
    /// A random ID without its leading zeros. One of 32,768 has fewer than 13 digits, and one of 34 billion fewer
    /// than 8.
    /// </summary>
    private const string HexIdPattern = "[0-9a-f]{8,16}";

    private static readonly string[] _formats = ["simple", "json", "fields", "table", "protobuf"];

    private readonly Dictionary<string, string> _captured = new(
        cluster?.Names ?? new Dictionary<string, string>(),
        StringComparer.Ordinal
    );
    private readonly List<ScriptStep> _steps = [];
    private ScriptLine? _line;
    private string[] _words = [];

    /// <summary>Whether every second line names the server by a URL.</summary>
    public bool HasSchemes { get; init; }

    public async Task<IReadOnlyList<ScriptStep>> RunAsync(IEnumerable<ScriptLine> lines)
    {
        foreach (var line in lines)
        {
            if (line.IsAct)
                await cluster!.ActAsync(line.Words).ConfigureAwait(false);
            foreach (
                var format in line.IsAct ? []
                : line.HasFormats ? _formats.Except(line.OmittedFormats)
                : _formats[..1]
            )
                await StepAsync(line, format).ConfigureAwait(false);
        }

        return _steps;
    }

    private async Task StepAsync(ScriptLine line, string format)
    {
        string[] words = [.. line.Words.Select(word => Fill(word, format))];
        if (format != _formats[0])
            words = [.. words.TakeWhile(word => word != "--"), "-w", format, .. words.SkipWhile(word => word != "--")];
        var ran = await tool.RunAsync(
                line,
                [.. GlobalFlags(line), .. words],
                Fill(line.Input, format),
                folder,
                isFirst: format == _formats[0]
            )
            .ConfigureAwait(false);
        if (line.Capture.Length > 0)
            _captured[line.Capture] = IdIn(ran!.Value.Process.Output);
        _line = line;
        _words = words;
        var title = Anonymous(string.Join(' ', words.Select(word => word.Length == 0 ? "''" : word)));
        var printed = ran is var (result, _)
            ? $"exit {result.ExitCode}\n{Anonymous(WithoutHelp(result.Output))}{Anonymous(WithoutLog(result.Errors))}"
            : null;
        _steps.Add(
            new ScriptStep(title, printed ?? "", line.NeedsNoServer, ran?.IsByKvctl ?? false)
            {
                IsLeftOut = printed is null,
            }
        );
    }

    /// <summary>The flags for the endpoint and the connection, unless the line sets them itself.</summary>
    private IEnumerable<string> GlobalFlags(ScriptLine line)
    {
        if (endpoint.Length > 0 && !line.Words.Contains("--endpoints"))
            yield return $"--endpoints={(HasSchemes && _steps.Count % 2 == 1 ? "http://" : "")}{endpoint}";
        // The default timeouts of 2 and 5 s are too short for a machine that runs all tests at once. The dial timeout
        // also limits a login.
        if (endpoint.Length > 0 && !line.Words.Contains("--command-timeout"))
            yield return "--command-timeout=25s";
        if (endpoint.Length > 0 && !line.Words.Contains("--endpoints") && !line.SaysTls)
            yield return "--dial-timeout=25s";
        foreach (var flag in cluster is null || line.SaysTls ? [] : cluster.TlsFlags)
            yield return flag;
    }

    /// <summary>Returns the first ID in a command's output as a hexadecimal number, or "none".</summary>
    private static string IdIn(string output) =>
        DecimalId().Match(output) is { Success: true } match
            ? ulong.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture)
                .ToString("x", CultureInfo.InvariantCulture)
        : HexId().Match(output).Value is { Length: > 0 } id ? id
        : "none";

    private string Fill(string text, string format)
    {
        text = text.Replace("{format}", format, StringComparison.Ordinal);
        foreach (var (name, value) in _captured)
            text = text.Replace($"{{{name}}}", value, StringComparison.Ordinal);
        return text;
    }

    /// <summary>Removes help texts from the output, because kvctl has its own.</summary>
    private static string WithoutHelp(string output) => Help().Replace(output, "");

    /// <summary>
    /// Removes log lines from standard error: the Go client logs retries and downloads, and the offline tools log
    /// restores. Also removes the usage text that etcdutl prints with an error.
    /// </summary>
    private static string WithoutLog(string errors) => HelpBeside().Replace(Log().Replace(errors, ""), "");

    private string Anonymous(string text)
    {
        if (endpoint.Length > 0)
            text = text.Replace(endpoint, "<endpoint>", StringComparison.Ordinal);
        text = LeaseKeys(text);
        foreach (var (name, value) in _captured)
            text = WithoutId(text, value, $"<{name}>");
        if (cluster is not null)
            text = ScriptCluster.WithoutChance(text, _words);
        foreach (Match match in OwnedKey().Matches(text))
            text = WithoutId(text, match.Groups[1].Value, "<own>");
        text = Members().Replace(Remaining().Replace(text, "$1<seconds>"), "Member <");
        text = Cluster().Replace(text, match => string.Join(',', match.Value.Split(',').Order(StringComparer.Ordinal)));
        text = Took().Replace(text, "$1<time>");
        if (_line!.Words is ["version"])
            return OwnVersion().Replace(text, "<version>");
        if (!_line.Words.Contains("endpoint"))
            return text;
        if (_line.Words.Contains("status"))
            text = Status().Replace(text, "<number>");
        // Collapse the borders and padding of tables, because a column's width depends on the addresses, numbers and
        // times in it. The odd strings are the UTF-8 bytes of box-drawing characters.
        return Blanks().Replace(Rules().Replace(text, "â\u0094\u0080"), "â\u0094\u0082");
    }

    /// <summary>
    /// Decodes the base64 keys of locks in JSON output, so that the lease ID at their end can be masked.
    /// </summary>
    private static string LeaseKeys(string text) =>
        Base64Key()
            .Replace(text, match =>
            {
                var key = Encoding.Latin1.GetString(Convert.FromBase64String(match.Groups[1].Value));
                return OwnedKey().IsMatch(key) ? $"\"key\":\"{key}\"" : match.Value;
            });

    private static string WithoutId(string text, string hex, string name)
    {
        text = text.Replace(hex, name, StringComparison.Ordinal);
        return ulong.TryParse(hex, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
            ? text.Replace(id.ToString(CultureInfo.InvariantCulture), name, StringComparison.Ordinal)
                .Replace(ScriptCluster.Encoded(id), name, StringComparison.Ordinal)
            : text;
    }

    [GeneratedRegex($@"\b{HexIdPattern}\b")]
    private static partial Regex HexId();

    [GeneratedRegex("\"ID\"(?:: ?| : )(\\d{9,20})")]
    private static partial Regex DecimalId();

    [GeneratedRegex($@"/({HexIdPattern})\b")]
    private static partial Regex OwnedKey();

    [GeneratedRegex("\"key\":\"([A-Za-z0-9+/]+=*)\"")]
    private static partial Regex Base64Key();

    [GeneratedRegex("(took = |took |\"took\":\"|\"Took\" : |â\u0094\u0082 +)[0-9.]+(ms|Âµs|s)\\b")]
    private static partial Regex Took();

    [GeneratedRegex("(remaining\\(|\"ttl\":|\"TTL\" : )\\d+")]
    private static partial Regex Remaining();

    /// <summary>Matches the versions, sizes, percentages and raft indexes in the output of `endpoint status`.</summary>
    [GeneratedRegex(
        @"\b3\.\d+\.\d+\b|\b[0-9.]+ [kMG]?B\b|\b\d+%|(?<=""dbSize(InUse|Quota)?"":|""DBSize(InUse|Quota)?"" : )\d+|(?<=""[Rr]aft(Applied)?Index""( : |:))\d+|(?<=[, ] )\d{2,3}(?=[, ])"
    )]
    private static partial Regex Status();

    /// <summary>Matches the spaces that pad a member ID to a fixed width.</summary>
    [GeneratedRegex("Member +<")]
    private static partial Regex Members();

    /// <summary>
    /// Matches the list of members, which must be sorted because its order depends on the member IDs.
    /// </summary>
    [GeneratedRegex("(?<=ETCD_INITIAL_CLUSTER=\")[^\"]+")]
    private static partial Regex Cluster();

    [GeneratedRegex("(?<=etcd[cu]tl version: )\\S+")]
    private static partial Regex OwnVersion();

    [GeneratedRegex(@"(?m)^(\{""level"":|\d{4}-\d\d-\d\dT|restored snapshot ).*\n")]
    private static partial Regex Log();

    [GeneratedRegex(@"(?s)(?<=\n)Usage:\n.*?\n(?=\n+Error: )")]
    private static partial Regex HelpBeside();

    [GeneratedRegex(@"(?s)(?<=^|\n)(NAME|Usage):\n.*$")]
    private static partial Regex Help();

    // Matches the borders of tables. Each box-drawing character appears as its three UTF-8 bytes.
    [GeneratedRegex("(â\u0094[\u0080¬¼´])+")]
    private static partial Regex Rules();

    [GeneratedRegex(" *â\u0094\u0082 *")]
    private static partial Regex Blanks();
}
