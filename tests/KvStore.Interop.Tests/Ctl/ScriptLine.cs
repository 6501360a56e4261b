using System.Globalization;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>One line of a script. The comment at the top of testdata/script.txt describes the syntax.</summary>
internal sealed record ScriptLine
{
    /// <summary>The command line; names in braces are replaced when it is run.</summary>
    public required string[] Words { get; init; }

    public bool HasFormats { get; private init; }

    /// <summary>The output formats to skip for a line with <see cref="HasFormats"/>.</summary>
    public string[] OmittedFormats { get; private init; } = [];

    /// <summary>Whether the line is an action on the cluster's servers instead of a command for the tool.</summary>
    public bool IsAct { get; private init; }

    /// <summary>Whether the tool can run this line without a server.</summary>
    public bool NeedsNoServer { get; private init; }

    /// <summary>The name under which later lines can use the ID that this command prints, or empty.</summary>
    public string Capture { get; private init; } = "";

    /// <summary>How many lines the command prints before it gets SIGTERM. Zero means that it exits by itself.</summary>
    public int Lines { get; private init; }

    public string Input { get; private init; } = "";

    public IReadOnlyDictionary<string, string> Variables { get; private init; } = new Dictionary<string, string>();

    /// <summary>Whether the line sets its own TLS options, by flags or by environment variables.</summary>
    public bool SaysTls =>
        Words.Any(ScriptCluster.IsOfTls)
        || Variables.Keys.Any(name =>
            ScriptCluster.IsOfTls("--" + name["ETCDCTL_".Length..].ToLowerInvariant().Replace('_', '-'))
        );

    public static IReadOnlyList<ScriptLine> ReadAll(string file) =>
        [
            .. File.ReadLines(Path.Combine(Checkout.Root, "tests/KvStore.Interop.Tests/Ctl/testdata", file))
                .Where(line => line.Length > 0 && line[0] != '#')
                .Select(Parse),
        ];

    private static ScriptLine Parse(string line)
    {
        if (line[0] == '%')
            return new ScriptLine { Words = line[1..].Split(' '), IsAct = true };
        var hasFormats = TryTake(ref line, '*', out var omitted);
        var needsNoServer = TryTake(ref line, '!', out _);
        TryTake(ref line, '$', out var capture);
        var lines = TryTake(ref line, '@', out var number) ? int.Parse(number, CultureInfo.InvariantCulture) : 0;
        var variables = new Dictionary<string, string>(StringComparer.Ordinal);
        while (line.StartsWith("ETCDCTL_", StringComparison.Ordinal) && TryTake(ref line, 'E', out var variable))
            variables.Add(
                "E" + variable[..variable.IndexOf('=', StringComparison.Ordinal)],
                variable[(variable.IndexOf('=', StringComparison.Ordinal) + 1)..]
            );
        var input = "";
        if (line[0] == '[')
        {
            var end = line.LastIndexOf(']');
            // A doubled backslash in the script passes one literal backslash to the tool.
            input = line[1..end]
                .Replace("\\\\", "\0", StringComparison.Ordinal)
                .Replace("\\n", "\n", StringComparison.Ordinal)
                .Replace('\0', '\\');
            line = line[(end + 1)..];
        }

        return new ScriptLine
        {
            Words =
            [
                .. line.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(word => word == "''" ? "" : word),
            ],
            HasFormats = hasFormats,
            OmittedFormats = omitted.Split('-', StringSplitOptions.RemoveEmptyEntries),
            NeedsNoServer = needsNoServer,
            Capture = capture,
            Lines = lines,
            Input = input,
            Variables = variables,
        };
    }

    /// <summary>
    /// If the line begins with the character <c>mark</c>, removes the line's first word and returns that word without
    /// its first character.
    /// </summary>
    private static bool TryTake(ref string line, char mark, out string text)
    {
        text = "";
        if (line[0] != mark)
            return false;
        var end = line.IndexOf(' ', StringComparison.Ordinal);
        text = line[1..end];
        line = line[(end + 1)..];
        return true;
    }
}
