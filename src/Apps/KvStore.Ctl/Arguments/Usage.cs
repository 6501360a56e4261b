namespace KvStore.Ctl;

/// <summary>Writes help in etcdctl's layout, which aligns columns with tabs.</summary>
internal static class Usage
{
    private const int TabWidth = 8;

    /// <summary>
    /// On a terminal, the program's own help is an overview. Elsewhere it has a line for each subcommand and global
    /// flag, because scripts read those.
    /// </summary>
    public static void Write(Command root, Command command, CtlEnvironment environment)
    {
        var output = environment.Output;
        var path = PathOf(command);
        output.Write(
            $"NAME:\n\t{(command == root ? path : path[(root.Name.Length + 1)..])} - {command.Description}\n\n"
        );
        output.Write(
            $"USAGE:\n\t{path}{(command is CtlCommand { Syntax: var syntax } ? $" {syntax}".TrimEnd() + " [flags]" : command == root ? " [flags]" : " <subcommand>")}\n\n"
        );
        if (command == root && environment.PrintsToTerminal && root.Name != ProgramName.OfflineTool)
        {
            WriteOverview(root, output);
            return;
        }

        if (ExampleOf(command) is { } example)
            output.Write($"EXAMPLE:\n\t{example}\n\n");
        if (command == root)
            WriteAllCommands(root, output);
        else if (command.Subcommands.Count > 0)
            WriteTable(
                "COMMANDS:",
                "\t",
                Leaves(command.Subcommands, "").Select(leaf => (leaf.Path, leaf.Command.Description!)).ToList(),
                output
            );
        if (command != root)
            WriteTable(
                "OPTIONS:",
                "",
                command
                    .Options.Append(CommandLine.Help)
                    .OrderBy(flag => flag.Name, StringComparer.Ordinal)
                    .Select(Describe)
                    .ToList(),
                output
            );
        WriteTable(
            command == root ? "OPTIONS:" : "GLOBAL OPTIONS:",
            "",
            root.Options.Where(flag => flag != CommandLine.Help).Select(Describe).ToList(),
            output
        );
    }

    public static string PathOf(Command command) =>
        command.Parents.FirstOrDefault() is Command parent ? $"{PathOf(parent)} {command.Name}" : command.Name;

    /// <summary>A whole command line, or null if the command has no example.</summary>
    public static string? ExampleOf(Command command) =>
        command is CtlCommand { Example: { } words } ? $"{PathOf(command)} {words}".TrimEnd() : null;

    /// <summary>Formats a flag's names for the help: `  -w, --write-out`, with spaces if it has no letter.</summary>
    public static string NamesOf(Option flag) =>
        $"  {flag.Aliases.FirstOrDefault() ?? "  "}{(flag.Aliases.Count > 0 ? "," : " ")} {flag.Name}";

    private static void WriteOverview(Command root, TextWriter output)
    {
        var width = root.Subcommands.Max(static command => command.Name.Length);
        output.Write("COMMANDS:\n");
        foreach (var (title, commands) in TasksOf(root))
        {
            output.Write($"  {title}:\n");
            foreach (var command in commands)
            {
                var children = string.Join(", ", command.Subcommands.Select(static child => child.Name));
                output.Write(
                    $"    {command.Name.PadRight(width)}  {(children.Length > 0 ? children : command.Description)}\n"
                );
            }
        }

        output.Write(
            $"\nRun '{root.Name} help COMMAND' for its flags, and '{root.Name} options' for the global ones.\n"
        );
    }

    private static void WriteAllCommands(Command root, TextWriter output)
    {
        var longest = Leaves(root.Subcommands, "").Max(static leaf => leaf.Path.Length);
        output.Write("COMMANDS:\n");
        foreach (var (title, commands) in TasksOf(root))
        {
            output.Write($"  {title}:\n");
            foreach (var (path, command) in Leaves(commands, ""))
                output.Write($"\t{Padded(path, longest)}{command.Description}\n");
        }

        output.Write("\n");
    }

    private static IEnumerable<(string Title, List<Command> Commands)> TasksOf(Command root)
    {
        foreach (var (title, listed) in CommandTree.Topics)
        {
            // etcdutl has only some of the commands, and a `defrag` of its own.
            var commands = listed.SelectMany(one => root.Subcommands.Where(child => child.Name == one.Name)).ToList();
            if (commands.Count > 0)
                yield return (title, commands);
        }
    }

    private static IEnumerable<(string Path, Command Command)> Leaves(IEnumerable<Command> commands, string prefix) =>
        commands.SelectMany(child =>
            child.Subcommands.Count > 0
                ? Leaves(child.Subcommands, prefix + child.Name + " ")
                : [(prefix + child.Name, child)]
        );

    private static (string Name, string Text) Describe(Option flag)
    {
        var shown = flag switch
        {
            Option<bool> => $"[={flag.HelpName}]",
            Option<string> => $"=\"{flag.HelpName}\"",
            Option<string[]> => $"=[{flag.HelpName}]",
            _ => $"={flag.HelpName}",
        };
        return (NamesOf(flag) + shown, flag.Description!);
    }

    private static void WriteTable(
        string title,
        string indent,
        List<(string Name, string Text)> rows,
        TextWriter output
    )
    {
        output.Write(title + "\n");
        var longest = rows.Max(row => row.Name.Length);
        foreach (var (name, text) in rows)
            output.Write($"{indent}{Padded(name, longest)}{text}\n");
        output.Write("\n");
    }

    /// <summary>Adds tabs up to the first tab stop behind the longest name.</summary>
    private static string Padded(string name, int longest) =>
        name + new string('\t', (longest / TabWidth) + 1 - (name.Length / TabWidth));
}
