using KvStore.Server;
using static KvStore.Architecture.Tests.MarkdownPage;

namespace KvStore.Architecture.Tests;

/// <summary>Generates docs/reference/flags.md, with the flags of a member and of the proxies.</summary>
internal static class FlagsPage
{
    public static string Write()
    {
        var page = new MarkdownPage();
        page.Heading("# Flags of the server");
        page.Line(
            "These are the flags of `kvstore`, as `kvstore --help` lists them. Each is also an environment variable: `--data-dir` is `ETCD_DATA_DIR`."
        );
        page.Line("A flag whose name ends with `-bytes` also takes a size with a unit, such as `8GB` or `8GiB`.");
        page.Line("Some further flags of etcd [are accepted without effect](compatibility.md#flags-without-effect).");
        foreach (var group in ServerOptions.Flags.Groups)
        {
            page.Heading($"## {group.Title}");
            AppendFlags(page, group.Flags.Where(IsEffective));
        }

        page.Heading("## Feature gates");
        page.Line(
            "`--feature-gates` switches these features of etcd, as in `--feature-gates InitialCorruptCheck=true`."
        );
        page.Table(
            ["Feature gate", "Default"],
            FeatureGates
                .All.Where(static gate => gate.Note.Length == 0)
                .Select(static gate => (string[])[Code(gate.Name), Code(gate.Default ? "true" : "false")])
        );
        AppendFileKeys(page);
        AppendCommand(page, "check", CheckCommand.WriteUsage);
        foreach (var proxy in new[] { ProxyProcess.Gateway, ProxyProcess.GrpcProxy })
        {
            AppendCommand(page, proxy, output => ProxyHelp.WriteUsage(proxy, output));
            AppendFlags(page, ProxyProcess.FlagsOf(proxy).All);
        }

        return page.MadeFrom("ServerOptions.cs and Proxies/*Flags.cs");
    }

    private static bool IsEffective(ServerFlag flag) => flag.Effect == FlagEffect.Effective;

    private static void AppendFlags(MarkdownPage page, IEnumerable<ServerFlag> flags) =>
        page.Table(
            ["Flag", "Default", "Meaning"],
            flags.Select(static flag =>
                (string[])[Code("--" + flag.Name), Code(flag.Default), Prose(flag.Help + HelpText.NoteOf(flag))]
            )
        );

    private static void AppendFileKeys(MarkdownPage page)
    {
        page.Heading("## Keys of the configuration file");
        page.Line(
            "In the YAML file of `--config-file`, a key has the name of its flag, except for these. A dot stands for one level of nesting."
        );
        page.Table(
            ["Flag", "Key"],
            ServerOptions
                .Flags.All.Where(static flag => IsEffective(flag) && flag.FileKey != flag.Name)
                .Select(static flag =>
                    (string[])[Code("--" + flag.Name), flag.FileKey.Length > 0 ? Code(flag.FileKey) : "none"]
                )
        );
    }

    /// <summary>
    /// The first line of a usage text is the command's syntax, and the remaining lines are its description.
    /// </summary>
    private static void AppendCommand(MarkdownPage page, string name, Action<TextWriter> writeUsage)
    {
        using var usage = new StringWriter();
        writeUsage(usage);
        var lines = usage
            .ToString()
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        page.Heading($"## kvstore {name}");
        page.Line(Code(lines[0]));
        page.Paragraph(Prose(string.Join('\n', lines[1..])));
    }
}
