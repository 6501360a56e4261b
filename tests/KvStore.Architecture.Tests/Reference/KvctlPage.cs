using System.CommandLine;
using KvStore.Ctl;
using static KvStore.Architecture.Tests.MarkdownPage;

namespace KvStore.Architecture.Tests;

/// <summary>Generates docs/reference/kvctl.md, with every command and its flags.</summary>
internal static class KvctlPage
{
    public static string Write()
    {
        var page = new MarkdownPage();
        page.Heading("# Commands of kvctl");
        page.Line(
            "`kvctl` has the commands of `etcdctl` and `etcdutl`, and some of its own. `kvctl help COMMAND` prints the same texts as this page."
        );
        page.Table(
            ["Command", "What it does"],
            CommandTree.Root.Subcommands.Select(static command =>
                (string[])[$"[{command.Name}](#{command.Name})", Prose(command.Description!)]
            )
        );
        page.Heading("## Global flags");
        page.Line(
            "Every command accepts these flags. Each is also an environment variable: `--dial-timeout` is `KVCTL_DIAL_TIMEOUT` or `ETCDCTL_DIAL_TIMEOUT`. "
                + "An attempt to connect has 30 seconds, and a further one starts beside it every 2 seconds. If you give `--dial-timeout`, attempts end after that time."
        );
        AppendFlags(page, GlobalFlags.All.Select(static flag => flag.ToOption()));
        foreach (var command in CommandTree.Root.Subcommands)
            AppendCommand(page, command, "##");
        return page.MadeFrom("the commands of CommandTree.cs");
    }

    private static void AppendCommand(MarkdownPage page, Command command, string level)
    {
        var path = Usage.PathOf(command);
        page.Heading($"{level} {path[(ProgramName.Own.Length + 1)..]}");
        if (command is CtlCommand runnable)
        {
            runnable.Complete();
            page.Line(Code($"{path} {runnable.Syntax}".TrimEnd()));
        }

        page.Paragraph(Prose(command.Description!));
        if (Usage.ExampleOf(command) is { } example)
            page.Paragraph($"Example: {Code(example)}");
        if (command.Options.Count > 0)
            AppendFlags(page, command.Options);
        foreach (var child in command.Subcommands)
            AppendCommand(page, child, "###");
    }

    private static void AppendFlags(MarkdownPage page, IEnumerable<Option> flags) =>
        page.Table(
            ["Flag", "Default", "Meaning"],
            flags
                .OrderBy(static flag => flag.Name, StringComparer.Ordinal)
                .Select(static flag =>
                    (string[])
                        [
                            string.Join(", ", flag.Aliases.Append(flag.Name).Select(Code)),
                            Code(flag.HelpName ?? ""),
                            Prose(flag.Description!),
                        ]
                )
        );
}
