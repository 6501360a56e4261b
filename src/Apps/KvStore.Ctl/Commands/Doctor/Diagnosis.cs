using System.Text.Json;

namespace KvStore.Ctl;

/// <summary>
/// The result of <see cref="Doctor"/>. Its texts are normal .NET strings, and contain names and errors that servers
/// have sent.
/// </summary>
/// <param name="Summary">The cluster in a few words.</param>
/// <param name="Findings">The worst first.</param>
/// <param name="Unchecked">What could not be looked at, and why.</param>
internal sealed record Diagnosis(string Summary, IReadOnlyList<Finding> Findings, IReadOnlyList<string> Unchecked)
{
    public Severity? Worst => Findings.Count > 0 ? Findings[0].Severity : null;

    /// <summary>Lines without control characters; exactly one if there is no finding.</summary>
    public IEnumerable<string> Lines()
    {
        for (var i = 0; i < Findings.Count; i++)
        {
            var finding = Findings[i];
            yield return Printable(
                $"{NameOf(finding.Severity).ToUpperInvariant(), -8}  {finding.Name}: {finding.Text}"
            );
            // Members with the same problem get the advice once.
            if (i + 1 == Findings.Count || Findings[i + 1].Advice != finding.Advice)
                yield return Printable($"{"", -8}  {finding.Advice} Manual: {finding.Page}");
        }

        var count = Findings.Count switch
        {
            0 => "No problems found",
            1 => "1 finding",
            var many => $"{many} findings",
        };
        yield return Printable(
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

    private static string NameOf(Severity? severity) =>
        severity switch
        {
            Severity.Critical => "critical",
            Severity.Warning => "warning",
            Severity.Notice => "notice",
            _ => "sound",
        };

    private static string Printable(string line) => string.Join('"', line.Split('"').Select(TopText.Escaped));
}

/// <summary>One problem, with what to do about it.</summary>
/// <param name="Severity">How urgent it is.</param>
/// <param name="Name">The name of its <see cref="Ailment"/>.</param>
/// <param name="Text">What was seen. It begins with the members, if it concerns some.</param>
/// <param name="Advice">What to do. Commands are in backticks.</param>
/// <param name="Page">Where the manual says more, relative to docs/.</param>
internal sealed record Finding(Severity Severity, string Name, string Text, string Advice, string Page)
{
    public IReadOnlyList<string> Members { get; init; } = [];
}

internal enum Severity
{
    /// <summary>May be intended, and does not change the exit code.</summary>
    Notice,
    Warning,
    Critical,
}
