namespace KvStore.Ctl;

/// <summary>The errors for a wrong word on the command line, with a guess at what was meant.</summary>
internal static class Mistakes
{
    /// <summary>Enough for two swapped letters. With more, a short word would be near many names.</summary>
    private const int WrongLettersMax = 2;

    /// <summary>
    /// The error for a word that names no command of the group. Null where etcdctl shows the help of its group and
    /// succeeds; that stays so unless the word is a slip for one of kvctl's own commands in the group.
    /// </summary>
    public static CtlException? UnknownCommand(Command group, string word)
    {
        var near = Near(group.Subcommands, word);
        // etcdctl has other rules for similar names, so only `kvctl` guesses.
        if (ProgramName.Current != ProgramName.Own)
            near.Clear();
        var meansOwn = near.Count > 0 && near.TrueForAll(static command => command is TreeCommand { IsOwn: true });
        if (group is CommandGroup { IsOwn: false } && !meansOwn)
            return null;
        var path = Usage.PathOf(group);
        var guess = near.Count == 0 ? "" : $"\nDid you mean this?\n\t{Names(near, "\n\t")}\n\n";
        var choice = group is CommandGroup ? $"Its commands are {Names(group.Subcommands, ", ")}." : null;
        return new(ExitCode.Error, $"unknown command {GoText.Quote(word)} for {GoText.Quote(path)}")
        {
            Hint = Guess(near) ?? choice,
            UsageOf = meansOwn && group is CommandGroup ? near[0] : group,
            ShortUsage = $"{guess}Run '{path} --help' for usage.",
        };
    }

    public static CtlException UnknownFlag(string name, IEnumerable<Option> flags) =>
        new(ExitCode.Error, $"unknown flag: {name}") { Hint = Guess(Near(flags, name)) };

    /// <summary>The error for a missing or invalid value. Its hint is the flag's line of the help.</summary>
    public static CtlException WrongValue(string text, Option flag)
    {
        var standard = flag.HelpName is [_, ..] value ? $" (default {value})" : "";
        return new(ExitCode.Error, text) { Hint = $"{flag.Name}: {flag.Description}{standard}" };
    }

    private static string? Guess(IReadOnlyList<Symbol> near) =>
        near.Count == 0 ? null : $"Did you mean {Names(near, " or ")}?";

    private static string Names(IEnumerable<Symbol> symbols, string separator) =>
        string.Join(separator, symbols.Select(static symbol => symbol.Name));

    /// <summary>The commands or flags with the word's first letter whose names differ least from the word.</summary>
    private static List<T> Near<T>(IEnumerable<T> symbols, string word)
        where T : Symbol
    {
        var nearest = symbols
            .Where(symbol => word.StartsWith(symbol.Name[0]))
            .GroupBy(symbol => Distance(symbol.Name, word))
            .MinBy(static equallyFar => equallyFar.Key);
        return nearest is { Key: <= WrongLettersMax } ? [.. nearest] : [];
    }

    /// <summary>The Levenshtein distance: how many letters must be added, removed or replaced.</summary>
    private static int Distance(string name, string word)
    {
        // above[n] is the distance between the first n letters of the name and the letters of the word so far.
        var above = Enumerable.Range(0, name.Length + 1).ToArray();
        var row = new int[above.Length];
        foreach (var letter in word)
        {
            row[0] = above[0] + 1;
            for (var at = 1; at < row.Length; at++)
            {
                var replacing = above[at - 1] + (name[at - 1] == letter ? 0 : 1);
                row[at] = Math.Min(replacing, Math.Min(above[at], row[at - 1]) + 1);
            }

            (above, row) = (row, above);
        }

        return above[^1];
    }
}
