using System.Text.Json;

namespace KvStore.Ctl;

/// <summary>
/// The result of <see cref="Doctor"/>: a short summary of the cluster, the findings (worst first), and what could not
/// be checked and why. The texts are normal .NET strings, and contain names and errors from servers.
/// </summary>
internal sealed record Diagnosis(string Summary, IReadOnlyList<Finding> Findings, IReadOnlyList<string> Unchecked)
{
    public Severity? Worst => Findings.Count > 0 ? Findings[0].Severity : null;

    /// <summary>The report as lines without control characters; just one line if there is no finding.</summary>
    public IEnumerable<string> Lines()
    {
        for (var i = 0; i < Findings.Count; i++)
        {
            var finding = Findings[i];
            yield return TopText.Printable(
                $"{NameOf(finding.Severity).ToUpperInvariant(), -8}  {finding.Name}: {finding.Text}"
            );
            // Members with the same problem get the advice once.
            if (i + 1 == Findings.Count || Findings[i + 1].Advice != finding.Advice)
                yield return TopText.Printable($"{"", -8}  {finding.Advice} Manual: {finding.Page}");
        }

        var count = Findings.Count switch
        {
            0 => "No problems found",
            1 => "1 finding",
            var many => $"{many} findings",
        };
        yield return TopText.Printable(
            $"{count}: {Summary}." + (Unchecked.Count > 0 ? $" Not checked: {string.Join("; ", Unchecked)}." : "")
        );
    }

    /// <summary>docs/reference/tools.md#doctor describes the fields.</summary>
    public void WriteJson(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        json.WriteString("status", NameOf(Worst));
        json.WriteString("summary", Summary);
        json.WriteStartArray("findings");
        foreach (var finding in Findings)
        {
            json.WriteStartObject();
            json.WriteString("severity", NameOf(finding.Severity));
            json.WriteString("name", finding.Name);
            WriteTexts(json, "members", finding.Members);
            json.WriteString("text", finding.Text);
            json.WriteString("advice", finding.Advice);
            json.WriteString("page", finding.Page);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        WriteTexts(json, "unchecked", Unchecked);
        json.WriteEndObject();
    }

    private static void WriteTexts(Utf8JsonWriter json, string name, IEnumerable<string> texts)
    {
        json.WriteStartArray(name);
        foreach (var text in texts)
            json.WriteStringValue(text);
        json.WriteEndArray();
    }

    public static string NameOf(Severity? severity) =>
        severity switch
        {
            Severity.Critical => "critical",
            Severity.Warning => "warning",
            Severity.Notice => "notice",
            _ => "sound",
        };
}

/// <summary>
/// One problem, named as its <see cref="Ailment"/>. `Text` says what was seen, beginning with any members concerned.
/// `Advice` has commands in backticks. `Page` is the manual's section, relative to docs/.
/// </summary>
internal sealed record Finding(Severity Severity, string Name, string Text, string Advice, string Page)
{
    public IReadOnlyList<string> Members { get; init; } = [];
}

internal enum Severity
{
    /// <summary>A finding about something that may be intended. It does not change the exit code.</summary>
    Notice,
    Warning,
    Critical,
}
