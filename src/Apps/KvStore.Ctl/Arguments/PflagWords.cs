namespace KvStore.Ctl;

/// <summary>
/// Rewrites each flag as `--name=value`, the one form that pflag and System.CommandLine read alike. Otherwise
/// System.CommandLine would read `true` after a boolean as its value, split `--to=--from=x`, and read `--name:value` as
/// `--name=value`.
/// </summary>
internal static class PflagWords
{
    public static bool IsFlag(string word) => word.Length > 1 && word[0] == '-' && word != "--";

    public static Option? Find(IEnumerable<Option> flags, string name) =>
        flags.FirstOrDefault(flag => flag.Name == name || (name.Length == 2 && flag.Aliases.Contains(name)));

    /// <summary>
    /// Appends the words after the command's name to `written`, rewritten, up to the first invalid one. `takesWords` is
    /// false for a group of commands: it only shows its help, and arguments could be read as commands.
    /// </summary>
    /// <exception cref="CtlException">A word is invalid. The text is pflag's.</exception>
    public static void Write(
        IEnumerable<string> words,
        IReadOnlyList<Option> flags,
        bool takesWords,
        List<string> written
    )
    {
        var rest = new Queue<string>(words);
        while (rest.TryDequeue(out var word))
        {
            if (IsFlag(word))
            {
                WriteFlag(word, rest, flags, written);
                continue;
            }

            if (takesWords)
                written.AddRange(word == "--" ? [word, .. rest] : [word]);
            if (word == "--")
                return;
        }
    }

    private static void WriteFlag(string word, Queue<string> rest, IReadOnlyList<Option> flags, List<string> written)
    {
        if (word[1] == '-')
            WriteLong(word, rest, flags, written);
        else
            WriteLetters(word, rest, flags, written);
    }

    private static void WriteLong(string word, Queue<string> rest, IReadOnlyList<Option> flags, List<string> written)
    {
        var equals = word.IndexOf('=', StringComparison.Ordinal);
        var name = equals < 0 ? word : word[..equals];
        if (name is "--" or ['-', '-', '-', ..])
            throw CtlException.Failure($"bad flag syntax: {word}");
        var flag = Find(flags, name) ?? throw Mistakes.UnknownFlag(name, flags);
        if (equals >= 0)
            Write(flag, word[(equals + 1)..], written);
        else
            WriteWithNext(flag, rest, written, name);
    }

    /// <summary>
    /// Reads `-w json`, `-wjson`, `-w=json`, and several letters in one word, where all but the last are booleans.
    /// </summary>
    private static void WriteLetters(string word, Queue<string> rest, IReadOnlyList<Option> flags, List<string> written)
    {
        for (var at = 1; at < word.Length; at++)
        {
            var flag = Find(flags, $"-{word[at]}")
                ?? throw CtlException.Failure($"unknown shorthand flag: '{word[at]}' in {word}");
            var behind = word[(at + 1)..];
            if (behind.Length == 0 || (flag is Option<bool> && behind[0] != '='))
            {
                WriteWithNext(flag, rest, written, $"'{word[at]}' in {word}");
                continue;
            }

            Write(flag, behind[0] == '=' ? behind[1..] : behind, written);
            return;
        }
    }

    /// <summary>Writes a flag with the next word as its value. A boolean takes no word.</summary>
    private static void WriteWithNext(Option flag, Queue<string> rest, List<string> written, string shown)
    {
        if (flag is Option<bool>)
        {
            Write(flag, "true", written);
        }
        else if (rest.TryDequeue(out var value))
        {
            Write(flag, value, written);
        }
        else
        {
            written.Add(flag.Name);
            throw Mistakes.WrongValue($"flag needs an argument: {shown}", flag);
        }
    }

    private static void Write(Option flag, string value, List<string> written)
    {
        if (flag is Option<bool>)
            value = Flag.TryBoolean(value, out var isTrue, out var reason)
                ? (isTrue ? "true" : "false")
                : throw Mistakes.WrongValue(Flag.Refusal(value, flag, reason), flag);
        // System.CommandLine does not accept an empty value after an equals sign.
        written.AddRange(value.Length > 0 ? [$"{flag.Name}={value}"] : [flag.Name, ""]);
    }
}
