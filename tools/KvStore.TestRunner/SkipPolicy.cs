using System.Text.RegularExpressions;

namespace KvStore.TestRunner;

/// <summary>
/// Keeps a run from passing because its machine lacks a right or a program. If KVSTORE_EXPECTED_SKIPS is set, the
/// reason of each skipped test must match that regular expression.
/// </summary>
internal static class SkipPolicy
{
    public static bool Forbids(string reason) =>
        Environment.GetEnvironmentVariable("KVSTORE_EXPECTED_SKIPS") is { } expected
        && !Regex.IsMatch(reason, expected);
}
