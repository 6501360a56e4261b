namespace KvStore.Architecture.Tests;

/// <summary>One promise of etcd's contract and the evidence that KvStore keeps it.</summary>
/// <param name="Key">The subject of the promise: a path, a name, a rule.</param>
/// <param name="Facts">The facts that etcd's users may rely on, in the columns of the kind.</param>
/// <param name="Tests">The tests that cover the promise, as Class.Method.</param>
/// <param name="ByDesign">Why KvStore differs on purpose; null when it does not.</param>
/// <param name="Missing">Why no test covers the promise; null if evidence exists.</param>
internal sealed record Row(
    string Key,
    IReadOnlyList<string> Facts,
    IReadOnlyList<string> Tests,
    string? ByDesign,
    string? Missing
)
{
    private const string NoTest = "no test shows it";

    /// <param name="key">The subject of the promise.</param>
    /// <param name="facts">The values of the fact columns.</param>
    /// <param name="evidence">Comma-separated test names, "design: REASON", "missing: REASON", or empty.</param>
    /// <param name="witnesses">Further tests that cover the promise, but are not named in the evidence.</param>
    public static Row Of(string key, IReadOnlyList<string> facts, string evidence, IEnumerable<string> witnesses)
    {
        if (Reason(evidence, "design:") is { } design)
            return new Row(key, facts, [], design, null);
        if (Reason(evidence, "missing:") is { } missing)
            return new Row(key, facts, [], null, missing);
        string[] tests =
        [
            .. evidence
                .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                .Concat(witnesses)
                .Distinct(StringComparer.Ordinal),
        ];
        return new Row(key, facts, tests, null, tests.Length > 0 ? null : NoTest);
    }

    private static string? Reason(string evidence, string mark) =>
        evidence.StartsWith(mark, StringComparison.Ordinal) ? evidence[mark.Length..].Trim() : null;
}
