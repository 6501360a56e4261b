using System.CommandLine.Completions;
using System.CommandLine.Parsing;

namespace KvStore.Ctl;

/// <summary>
/// Lists the possible completions at the cursor. Shell scripts call `kvctl __complete WORDS… CURRENT`, so that they
/// always know the commands and flags of the installed program.
/// </summary>
internal static class Completer
{
    /// <summary>The hidden command that lists completions.</summary>
    public const string Word = "__complete";

    /// <summary>The hidden command that lists completions without descriptions.</summary>
    public const string BareWord = "__completeNoDesc";

    /// <summary>The exit code that tells the shell to offer no files.</summary>
    private const ExitCode NoFiles = ExitCode.BadFeature;

    /// <summary>
    /// Prints the completions of the last word (which may be empty), one per line, with a tab before the description.
    /// If there are none, the shell completes file names. `words` begins with the hidden command.
    /// </summary>
    public static async Task<ExitCode> RunAsync(List<string> words, CtlEnvironment environment)
    {
        var whole = words[1..];
        var (candidates, allowsFiles) = await CompleteAsync(
            [.. whole.SkipLast(1)],
            whole.LastOrDefault(""),
            environment
        );
        foreach (var candidate in candidates)
            environment.Output.Write((words[0] == Word ? candidate : candidate.Split('\t')[0]) + "\n");
        return allowsFiles ? ExitCode.Success : NoFiles;
    }

    private static async Task<Completions> CompleteAsync(List<string> before, string begun, CtlEnvironment environment)
    {
        var line = CommandLine.Read(CommandTree.Root, before, out _);
        if (line.Tokens.Any(static token => token.Type == TokenType.DoubleDash))
            return new([], AllowsFiles: true);
        var command = line.CommandResult.Command;
        // The last complete word is a flag that needs a value.
        if (line.Tokens is [.., { Type: TokenType.Option, Value: var waiting }])
            return await ValuesAsync(waiting, kept: "", before[..^1]);
        var equals = begun.IndexOf('=', StringComparison.Ordinal);
        if (begun.StartsWith('-') && equals > 0)
            return await ValuesAsync(begun[..equals], kept: begun[..(equals + 1)], before);
        if (!begun.StartsWith('-') && NamesOfNextArgument(line) is { } names)
            return Matching(await Candidates.FindAsync(names, before, environment), kept: "", begun);
        return new(CommandsAndFlags(command, begun), AllowsFiles: true);

        async Task<Completions> ValuesAsync(string name, string kept, List<string> others)
        {
            var option = PflagWords.Find(CommandLine.FlagsOf(CommandTree.Root, command), name);
            var declared = (command as CtlCommand)?.Flags() ?? [];
            var flag = declared.Concat(GlobalFlags.All).FirstOrDefault(each => each.Name == option?.Name);
            if (flag?.Completes is { } names)
                return Matching(await Candidates.FindAsync(names, others, environment), kept, begun);
            // In a list, only the value after the last comma is completed.
            if (flag is Flag<string[]> && begun.Contains(',', StringComparison.Ordinal))
                kept = begun[..(begun.LastIndexOf(',') + 1)];
            return flag?.Values is [_, ..] values ? Matching(values, kept, begun) : new([], AllowsFiles: true);
        }
    }

    private static Names? NamesOfNextArgument(ParseResult line)
    {
        if (line.CommandResult.Command is not CtlCommand { Completes: [.., var last] all })
            return null;
        var given = line.GetResult(CtlCommand.Words)?.Tokens.Count ?? 0;
        if (given < all.Length)
            return all[given];
        return last == Names.CertificateHolders ? last : null;
    }

    private static Completions Matching(IEnumerable<string> values, string kept, string begun) =>
        new(
            values.Select(value => kept + value).Where(word => word.StartsWith(begun, StringComparison.Ordinal)),
            AllowsFiles: false
        );

    /// <summary>System.CommandLine returns commands, flags and one-letter flags in one list.</summary>
    private static IEnumerable<string> CommandsAndFlags(Command command, string begun) =>
        command
            .GetCompletions(CompletionContext.Empty)
            .Where(item =>
                item.Label.StartsWith(begun, StringComparison.Ordinal)
                && item.Label.StartsWith("--", StringComparison.Ordinal) == begun.StartsWith('-')
                && item.Label.Length != 2
            )
            .Select(static item => $"{item.Label}\t{item.Detail}");

    private sealed record Completions(IEnumerable<string> Candidates, bool AllowsFiles);
}
