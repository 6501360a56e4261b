using System.CommandLine.Parsing;

namespace KvStore.Ctl;

/// <summary>
/// Reads a command line with System.CommandLine, by the rules of cobra. Cobra also accepts flags before the command,
/// and unique prefixes of its name. So the words are reordered first, and <see cref="PflagWords"/> rewrites the flags.
/// </summary>
internal static class CommandLine
{
    /// <summary>Treats `@file` as a value, not as a file with more arguments.</summary>
    private static readonly ParserConfiguration _literalParsing = new()
    {
        EnablePosixBundling = false,
        ResponseFileTokenReplacer = null,
    };

    public static Option Help { get; } = Flag.Boolean("--help", "help for this command", letter: 'h').ToOption();

    /// <exception cref="CtlException">A word is invalid. The text is etcdctl's.</exception>
    public static ParseResult Parse(Command root, IReadOnlyList<string> words)
    {
        var line = Read(root, words, out var refusal);
        return refusal is null ? line : throw refusal;
    }

    /// <summary>Parses the words up to the first invalid one, without throwing. Shell completion needs this.</summary>
    public static ParseResult Read(Command root, IReadOnlyList<string> words, out CtlException? refusal)
    {
        var rest = words.ToList();
        var path = TakeCommand(root, rest, out refusal);
        var written = path.ConvertAll(static command => command.Name);
        CtlException? mistake = null;
        try
        {
            PflagWords.Write(rest, FlagsOf(root, path[^1]), takesWords: path[^1] is CtlCommand, written);
        }
        catch (CtlException refused)
        {
            mistake = refused;
        }

        var line = root.Parse(written, _literalParsing);
        mistake = FirstWrongValue(line) ?? mistake;
        if (mistake is not null)
            refusal ??= new CtlException(mistake.Code, mistake.Message) { Hint = mistake.Hint, UsageOf = path[^1] };
        return line;
    }

    public static List<Option> FlagsOf(Command root, Command command) =>
        command == root ? [.. root.Options] : [.. command.Options, .. root.Options];

    /// <summary>The flag's value. A flag that the line or its command lacks has its default.</summary>
    public static T Value<T>(this ParseResult line, Flag<T> flag) =>
        OptionOf(line, flag) is { } option ? line.GetRequiredValue((Option<T>)option) : flag.DefaultValue;

    public static bool IsGiven(this ParseResult line, Flag flag) =>
        OptionOf(line, flag) is { } option && line.IsGiven(option);

    public static bool IsGiven(this ParseResult line, Option option) => line.GetResult(option) is { Implicit: false };

    public static bool Accepts(this ParseResult line, Flag flag) => OptionOf(line, flag) is not null;

    public static bool AsksForHelp(this ParseResult line) => line.GetValue((Option<bool>)Help);

    /// <summary>Finds a command by its name or by a unique prefix, as cobra does.</summary>
    public static Command? FindChild(Command command, string word)
    {
        var found = command.Subcommands.FirstOrDefault(child => child.Name == word);
        var shortened = command.Subcommands.Where(static child => child is TreeCommand { MayBeShortened: true });
        if (found is null && word.Length > 0)
        {
            var matches = shortened.Where(child => child.Name.StartsWith(word, StringComparison.Ordinal)).ToList();
            // kvctl's own commands do not take away etcdctl's short forms: `member re` means `member remove`.
            if (matches.Count > 1)
                matches.RemoveAll(static child => child is TreeCommand { IsOwn: true });
            if (matches is [var only])
                found = only;
        }
        (found as CtlCommand)?.Complete();
        return found;
    }

    private static Option? OptionOf(ParseResult line, Flag flag) =>
        PflagWords.Find(FlagsOf(line.RootCommandResult.Command, line.CommandResult.Command), flag.Name);

    /// <summary>
    /// Removes the names of the command and of its groups from the words. Skips flags and their values.
    /// </summary>
    private static List<Command> TakeCommand(Command root, List<string> words, out CtlException? refusal)
    {
        refusal = null;
        List<Command> path = [root];
        for (var at = 0; at < words.Count && words[at] != "--"; )
        {
            if (PflagWords.IsFlag(words[at]))
            {
                at += TakesNextWord(words[at], root, path[^1]) ? 2 : 1;
            }
            else if (FindChild(path[^1], words[at]) is { } child)
            {
                path.Add(child);
                words.RemoveAt(at);
            }
            else
            {
                if (path[^1] is not CtlCommand)
                    refusal = Mistakes.UnknownCommand(path[^1], words[at]);
                break;
            }
        }

        // The words after `--` are no commands, so `kvctl cert -- renew` would do nothing.
        var dashes = words.IndexOf("--");
        if (path[^1] is CommandGroup { IsOwn: true } && dashes >= 0 && dashes + 1 < words.Count)
            refusal ??= Mistakes.UnknownCommand(path[^1], "--");
        return path;
    }

    /// <summary>
    /// Whether the next word is the value of this flag, and so not a command. The flag may belong to a command that
    /// follows. As in etcdctl, an unknown flag counts as one with a value; it is refused later.
    /// </summary>
    private static bool TakesNextWord(string word, Command root, Command command) =>
        !word.Contains('=', StringComparison.Ordinal)
        && (word.Length == 2 || word[1] == '-')
        && (PflagWords.Find(root.Options, word) ?? PflagWords.Find(FlagsWithin(command).OfType<Option<bool>>(), word))
            is not Option<bool>;

    private static IEnumerable<Option> FlagsWithin(Command command)
    {
        (command as CtlCommand)?.Complete();
        return command.Options.Concat(command.Subcommands.SelectMany(FlagsWithin));
    }

    /// <summary>
    /// The error for the first invalid value on the command line, as in pflag. System.CommandLine lists errors in the
    /// order of declaration.
    /// </summary>
    private static CtlException? FirstWrongValue(ParseResult line)
    {
        var first = line
            .Errors.Where(static error => error.SymbolResult is OptionResult { Tokens.Count: > 0 })
            .MinBy(error =>
                line.Tokens.TakeWhile(token => token != ((OptionResult)error.SymbolResult!).IdentifierToken).Count()
            );
        return first?.SymbolResult is OptionResult wrong ? Mistakes.WrongValue(first.Message, wrong.Option) : null;
    }
}
