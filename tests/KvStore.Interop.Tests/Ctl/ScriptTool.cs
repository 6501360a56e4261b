using System.Diagnostics;
using KvStore.Ctl;
using Main = KvStore.Ctl.Program;

namespace KvStore.Interop.Tests;

/// <summary>The tool that a script is run with.</summary>
/// <param name="program">The path of the tool's executable.</param>
/// <param name="starts">
/// Which lines start the tool as a process. The other lines call kvctl in the test's process.
/// </param>
/// <param name="isKvctl">Whether the file is kvctl.</param>
internal sealed class ScriptTool(string program, ToolStart starts, bool isKvctl)
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    /// <summary>The commands that do not change the server's state.</summary>
    private static readonly string[] _questions =
    [
        "get",
        "endpoint",
        "member list",
        "alarm list",
        "lease list",
        "lease timetolive",
        "auth status",
        "role get",
        "role list",
        "user get",
        "user list",
        "downgrade validate",
    ];

    private readonly HashSet<string> _tried = [];

    /// <param name="line">The script line that the words came from.</param>
    /// <param name="words">The command line.</param>
    /// <param name="input">Standard input.</param>
    /// <param name="folder">The tool's working directory.</param>
    /// <param name="isFirst">Whether this is the first output format in which the line runs.</param>
    /// <returns>
    /// The output, and whether it came from kvctl (as a process or a direct call). Null if the line is skipped, because
    /// it only reads and tries nothing new.
    /// </returns>
    public async Task<(ToolProcess Process, bool IsByKvctl)?> RunAsync(
        ScriptLine line,
        string[] words,
        string input,
        string folder,
        bool isFirst
    )
    {
        var tried = _tried.Count;
        _tried.UnionWith(TriedCommands.Of(line.Words));
        var isNew = isFirst && _tried.Count > tried;
        if (starts == ToolStart.Always || (starts == ToolStart.WhereNew && isNew) || MustStart(line))
            return (await StartAsync(line, words, input, folder).ConfigureAwait(false), isKvctl);
        if (
            starts == ToolStart.WhereNew
            && _questions.Contains(string.Join(' ', line.Words.Take(line.Words[0] is "get" or "endpoint" ? 1 : 2)))
        )
            return null;
        return (await CallAsync(words, input).ConfigureAwait(false), true);
    }

    private static bool MustStart(ScriptLine line) =>
        line.Lines > 0
        || line.Variables.Count > 0
        || line.SaysTls
        || (line.Input.Length > 0 && line.Words[0] != "txn")
        || line.Words.Any(word => word is "--" or "lock" or "elect" or "watch" or "snapshot" or "version");

    private async Task<ToolProcess> StartAsync(ScriptLine line, string[] words, string input, string folder)
    {
        var start = new ProcessStartInfo(program, words) { WorkingDirectory = folder };
        // Write-xor-execute protection of compiled code takes a tenth of a short program's run time.
        start.Environment["DOTNET_EnableWriteXorExecute"] = "0";
        foreach (var (name, value) in line.Variables)
            start.Environment[name] = value;
        return await ToolProcess.RunAsync(start, input, line.Lines).ConfigureAwait(false);
    }

    private static async Task<ToolProcess> CallAsync(string[] words, string input)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        using var reader = new StringReader(GoText.Of(input));
        var environment = new CtlEnvironment
        {
            Input = reader,
            Output = output,
            Errors = errors,
            HasTerminal = false,
            Variables = new Dictionary<string, string>(),
            AskPassword = _ => "",
        };
        using var limit = new CancellationTokenSource(_limit);
        var code = await Main.RunAsync([.. words.Select(GoText.Of)], environment, limit.Token).ConfigureAwait(false);
        return new ToolProcess((int)code, Renamed(output), Renamed(errors));
    }

    /// <summary>
    /// A direct call prints the name kvctl. This replaces it with etcdctl, the name that the process runs under.
    /// </summary>
    private static string Renamed(StringWriter text) =>
        text.ToString().Replace(ProgramName.Own, ProgramName.OnlineTool, StringComparison.Ordinal);
}
