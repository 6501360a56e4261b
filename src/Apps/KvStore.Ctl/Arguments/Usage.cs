namespace KvStore.Ctl;

/// <summary>Writes help in etcdctl's layout, which aligns columns with tabs.</summary>
internal static class Usage
{
    private const int TabWidth = 8;

    public static void Write(Command root, Command command, TextWriter output)
    {
        var path = PathOf(command);
        output.Write(
            $"NAME:\n\t{(command == root ? path : path[(root.Name.Length + 1)..])} - {command.Description}\n\n"
        );
        output.Write(
            $"USAGE:\n\t{path}{(command is CtlCommand { Syntax: var syntax } ? $" {syntax}".TrimEnd() + " [flags]" : command == root ? " [flags]" : " <subcommand>")}\n\n"
        );
        if (command.Subcommands.Count > 0)
            WriteTable(
                "COMMANDS:",
                "\t",
                Leaves(command, "").Select(leaf => (leaf.Path, leaf.Command.Description!)).ToList(),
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

    /// <summary>Formats a flag's names for the help: `  -w, --write-out`, with spaces if it has no letter.</summary>
    public static string NamesOf(Option flag) =>
        $"  {flag.Aliases.FirstOrDefault() ?? "  "}{(flag.Aliases.Count > 0 ? "," : " ")} {flag.Name}";

    private static IEnumerable<(string Path, Command Command)> Leaves(Command command, string prefix) =>
        command.Subcommands.SelectMany(child =>
            child.Subcommands.Count > 0 ? Leaves(child, prefix + child.Name + " ") : [(prefix + child.Name, child)]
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
        var width = ((rows.Max(row => row.Name.Length) / TabWidth) + 1) * TabWidth;
        foreach (var (name, text) in rows)
            output.Write($"{indent}{name}{new string('\t', (width - name.Length + TabWidth - 1) / TabWidth)}{text}\n");
        output.Write("\n");
    }
}
