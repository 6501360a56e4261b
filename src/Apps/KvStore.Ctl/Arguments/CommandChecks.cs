namespace KvStore.Ctl;

/// <summary>
/// Refuses an output format or a variable that a command cannot honour, before the command connects or changes a file.
/// Otherwise it would make its change, and then fail to print the answer.
/// </summary>
internal static class CommandChecks
{
    private const string DryRun = "--dry-run";

    /// <exception cref="CtlException">The command must not run.</exception>
    public static void Check(ParseResult line, IReadOnlyDictionary<string, string> variables, bool hasFormatFlag)
    {
        var path = PathOf(line);
        if (path[0] is "completion" or "help" or "options" or "version")
            return;
        // A format from an environment variable must not fail a command that ignores formats, such as a backup.
        var format =
            !hasFormatFlag && IgnoresFormat(path, line) ? "simple" : line.GetRequiredValue<string>("--write-out");
        var printer = Printer.Create(format, hex: false, TextWriter.Null);
        if (ChangesNothing(path))
            return;
        if (!CanPrint(printer, path, line))
            throw Printer.Refusal(format);
        if (ProgramName.Current != ProgramName.OfflineTool)
            CheckVariables(line, variables);
    }

    /// <summary>Whether the command may change a cluster, or a member's files.</summary>
    public static bool MayChangeData(ParseResult line)
    {
        var path = PathOf(line);
        var onlyReads = ChangesNothing(path) || path is ["snapshot", "save"] or ["bench", "range"];
        return !onlyReads && !IsDryRun(line);
    }

    /// <summary>The words that name the command, without the name of the program.</summary>
    private static string[] PathOf(ParseResult line) => Usage.PathOf(line.CommandResult.Command).Split(' ')[1..];

    private static bool HasDryRun(ParseResult line) =>
        line.CommandResult.Command.Options.Any(static flag => flag.Name == DryRun);

    private static bool IsDryRun(ParseResult line) => HasDryRun(line) && line.GetValue<bool>(DryRun);

    private static bool IgnoresFormat(string[] path, ParseResult line) =>
        path switch
        {
            ["compaction" or "defrag" or "export" or "make-mirror" or "migrate" or "console"] => true,
            ["cert" or "check" or "cluster" or "takeover", _] => true,
            ["snapshot", "save" or "restore" or "bump"] or ["auth", "enable" or "disable"] => true,
            ["member", "configure" or "install" or "recover"] => true,
            // With a program to run, `lock` prints nothing.
            ["lock"] => line.GetRequiredValue(CtlCommand.Words).Count > 1,
            _ => false,
        };

    /// <summary>A command that is not listed here counts as one that changes something.</summary>
    private static bool ChangesNothing(string[] path) =>
        path[0] is "doctor" or "endpoint" or "export" or "hashkv" or "history" or "top" or "watch"
        || path[^1]
            is "bump"
                or "check"
                or "get"
                or "list"
                or "log"
                or "status"
                or "timetolive"
                or "validate"
                or "verify";

    /// <summary>Commands that are not listed print in every format, ignore it, or check it themselves first.</summary>
    private static bool CanPrint(Printer printer, string[] path, ParseResult line) =>
        path switch
        {
            ["member", "add" or "promote" or "remove" or "update"] or ["move-leader"] or ["downgrade", _] => printer
                is not (TablePrinter or FieldsPrinter),
            ["put" or "del" or "txn" or "elect"] or ["alarm" or "lease" or "role" or "user", _] => printer
                is not TablePrinter,
            ["lock"] => printer is not TablePrinter || IgnoresFormat(path, line),
            _ => true,
        };

    /// <summary>
    /// Refuses a variable that is named after one of the command's own flags, because variables set only global flags.
    /// </summary>
    private static void CheckVariables(ParseResult line, IReadOnlyDictionary<string, string> variables)
    {
        var flags = line.CommandResult.Command.Options;
        if (IsDryRun(line))
            return;
        if (!HasDryRun(line) && AsksForDryRun(variables, "KVCTL_DRY_RUN"))
            throw Refusal("KVCTL_DRY_RUN", "this command has no dry run");
        foreach (var flag in flags.Where(flag => !line.IsGiven(flag.Name)))
        {
            if (VariableFor(flag, variables) is { } name)
                throw Refusal(name, $"{flag.Name} works only on the command line");
        }
    }

    private static string? VariableFor(Option flag, IReadOnlyDictionary<string, string> variables)
    {
        var name = "KVCTL_" + Variables.SuffixOf(flag);
        // Other ETCDCTL_ variables only get a warning, because scripts for etcdctl must keep working.
        if (flag.Name == DryRun)
            return Array.Find([name, "ETCDCTL_DRY_RUN"], each => AsksForDryRun(variables, each));
        var value = ValueOf(variables, name);
        if (value.Length == 0 || value == flag.HelpName)
            return null;
        // A script's own KVCTL_PREFIX=/app/ does not mean the switch --prefix.
        var isMeant =
            flag is not Option<bool>
            || (Flag.TryBoolean(value, out var isOn, out _) && isOn != (flag.HelpName == "true"));
        return isMeant ? name : null;
    }

    private static bool AsksForDryRun(IReadOnlyDictionary<string, string> variables, string name) =>
        ValueOf(variables, name).ToUpperInvariant() is not ("" or "0" or "F" or "FALSE" or "NO" or "OFF");

    private static string ValueOf(IReadOnlyDictionary<string, string> variables, string name) =>
        Variables.Unquoted(variables.GetValueOrDefault(name, ""));

    private static CtlException Refusal(string variable, string reason) =>
        new(ExitCode.BadArguments, $"{variable} is set, but {reason}; nothing was done");
}
