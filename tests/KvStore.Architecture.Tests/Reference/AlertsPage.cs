using System.Text.RegularExpressions;
using YamlDotNet.RepresentationModel;
using static KvStore.Architecture.Tests.MarkdownPage;

namespace KvStore.Architecture.Tests;

/// <summary>Generates docs/reference/alerts.md from the Prometheus alerting rules.</summary>
internal static partial class AlertsPage
{
    public static string Write()
    {
        var file = new YamlStream();
        using (var text = File.OpenText(Path.Combine(Checkout.Root, "deploy/monitoring/alerts.yml")))
            file.Load(text);
        var rules = ((YamlSequenceNode)file.Documents[0].RootNode["groups"][0]["rules"])
            .Cast<YamlMappingNode>()
            .ToList();

        var page = new MarkdownPage();
        page.Heading("# Alerts");
        page.Line(
            "[alerts.yml](../../deploy/monitoring/alerts.yml) has these rules for Prometheus. The package installs it in `/usr/share/kvstore/monitoring`."
        );
        page.Line(
            "In a message, a word in capitals stands for the label of that name, and VALUE for the result of the rule."
        );
        foreach (var rule in rules.Where(static rule => rule.Children.ContainsKey("alert")))
        {
            var wait = rule.Children.TryGetValue("for", out var time) ? $"after {time}" : "at once";
            page.Heading($"## {rule["alert"]}");
            page.Line($"> {Prose(Readable(rule["annotations"]["summary"].ToString()))}");
            page.Paragraph(
                $"The severity is {Code(rule["labels"]["severity"].ToString())}, and the alert fires {wait}. [What to do](../{Runbook(rule)})."
            );
            AppendExpression(page, rule);
        }

        page.Heading("## Recorded series");
        page.Line(
            "The alerts use these series to recognize gRPC proxies and missing members. A job with `proxy` in its name is one of proxies, unless it has shown `kvstore_waiting_for_store`, which a proxy leaves out."
        );
        foreach (var rule in rules.Where(static rule => rule.Children.ContainsKey("record")))
        {
            page.Paragraph(Code(rule["record"].ToString()));
            AppendExpression(page, rule);
        }

        return page.MadeFrom("deploy/monitoring/alerts.yml");
    }

    private static void AppendExpression(MarkdownPage page, YamlMappingNode rule) =>
        page.Paragraph($"```\n{rule["expr"]}\n```");

    /// <summary>Returns the path and anchor of the rule's runbook, relative to docs/.</summary>
    private static string Runbook(YamlMappingNode rule) =>
        InstalledPage().Match(rule["annotations"]["runbook_url"].ToString()).Result("$1$2");

    private static string Readable(string summary) =>
        Action()
            .Replace(summary, static found => found.Groups[1].Value switch
                {
                    "else" => ", or ",
                    "end" or ['i', 'f', ' ', ..] => "",
                    var action when action.StartsWith("$labels.", StringComparison.Ordinal) => action[
                        "$labels.".Length..
                    ]
                        .ToUpperInvariant(),
                    _ => "VALUE",
                });

    [GeneratedRegex(@"\{\{ (.*?) \}\}")]
    private static partial Regex Action();

    [GeneratedRegex("""/doc/kvstore/([^"]+)" \}\}(#\S+)""")]
    private static partial Regex InstalledPage();
}
