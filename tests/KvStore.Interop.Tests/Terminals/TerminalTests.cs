using System.Text.RegularExpressions;

namespace KvStore.Interop.Tests;

/// <summary>
/// Compares kvctl with etcdctl on a terminal, in pipes, with signals and with closed outputs. Each row of
/// testdata/rows.sh must give the same bytes and exit codes.
/// </summary>
[Trait("Tier", "e2e")]
public sealed partial class TerminalTests(TerminalRuns runs) : IClassFixture<TerminalRuns>
{
    public static TheoryData<string> Rows => [.. TerminalRuns.Rows];

    [Theory]
    [MemberData(nameof(Rows))]
    public void Row_IsAnsweredAsByEtcdctl(string row) =>
        runs.Kvctl[row].Should().Be(WithoutPasswords(runs.Etcdctl[row]));

    /// <summary>
    /// etcdctl prompts before it turns off echo, so a password typed at once is visible. kvctl must not show the
    /// password.
    /// </summary>
    private static string WithoutPasswords(string screen) => Typed().Replace(screen, "$1");

    [GeneratedRegex("(?m)^((?:Type )?[Pp]assword of .*: )(?:secret|other)(?=\\r?$)")]
    private static partial Regex Typed();
}
