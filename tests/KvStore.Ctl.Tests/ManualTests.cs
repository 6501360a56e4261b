using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>Checks that the handwritten pages about kvctl agree with the program.</summary>
[Trait("Tier", "e2e")]
public sealed class ManualTests(OneMember member)
{
    private static readonly string _manual = File.ReadAllText(Path.Combine(Checkout.Root, "docs/develop/kvctl.md"));

    [Fact]
    public async Task Transaction_OfTheManual_SucceedsOnce()
    {
        var input = Regex.Match(_manual, "(?s)kvctl txn <<'END'\n(.*?)END\n").Groups[1].Value;
        string[] words = ["--endpoints", member.Endpoint, "--command-timeout=1m", "txn"];
        (await ChildProcess.RunAsync(Checkout.Ctl, words, input))
            .Should()
            .Be(new ProcessResult(0, "SUCCESS\n\nOK\n\n0\n", ""));
        (await ChildProcess.RunAsync(Checkout.Ctl, words, input))
            .Should()
            .Be(new ProcessResult(0, "FAILURE\n\njob/owner\nworker 1\n", ""));
    }

    /// <summary>The child program exits with an error, so that `kvctl watch` ends too.</summary>
    [Theory]
    [InlineData("ETCD_LOCK_", "lock", "manual")]
    [InlineData("ETCD_WATCH_", "watch", "manual", "--rev=1")]
    public async Task Variables_OfAProgram_AreThoseOfTheManual(string prefix, params string[] words)
    {
        (await new CtlRun().RunAsync("--endpoints", member.Endpoint, "--command-timeout=1m", "put", "manual", "1"))
            .Should()
            .Be(0);
        var result = await Kvctl.Plain.RunAsync([
            "--endpoints",
            member.Endpoint,
            "--dial-timeout=1m",
            "--command-timeout=1m",
            .. words,
            "--",
            "sh",
            "-c",
            $"env | grep ^{prefix}; false",
        ]);
        IEnumerable<string> Names(string text) =>
            Regex.Matches(text, prefix + "[A-Z_]+").Select(static name => name.Value).Distinct();
        Names(result.Output).Should().NotBeEmpty().And.BeEquivalentTo(Names(_manual));
    }

    /// <summary>
    /// /bin/echo stands in for kvctl and prints no help, so the man page has only its fixed sections.
    /// </summary>
    [Fact]
    public async Task ManPage_HasTheTransactionsAndVariablesOfTheManual()
    {
        using var folder = new TestFolder();
        File.CreateSymbolicLink(folder.Combine("kvctl"), "/bin/echo");
        var page = (
            await ChildProcess.RunAsync(
                "bash",
                [Path.Combine(Checkout.Root, "deploy/package/make-man-page.sh"), folder.Combine("kvctl"), "1"]
            )
        ).Output.Replace(@"\-", "-", StringComparison.Ordinal);
        page.Should().Contain(Regex.Match(_manual, "(?s)kvctl txn <<'END'\n(.*?)END\n").Groups[1].Value);
        var sections = Regex
            .Match(_manual, "(?s)## Transactions.*## Scripts")
            .Value.Replace("`", "", StringComparison.Ordinal);
        var rows = Regex
            .Matches(sections, @"(?m)^\| (.+) \| (.+) \|\n(?!\|-)")
            .Select(static row => $".B {row.Groups[1]}\n{row.Groups[2]}\n");
        page.Should().ContainAll(rows);
    }

    [Fact]
    public async Task SnapshotSave_ToAMissingFolder_HasTheExitCodeOfTheManual()
    {
        using var folder = new TestFolder();
        var code = await new CtlRun().RunAtAsync(
            member.Endpoint,
            "snapshot",
            "save",
            folder.Combine("missing/saved.db")
        );
        (await File.ReadAllTextAsync(Path.Combine(Checkout.Root, "docs/reference/command-line.md")))
            .Should()
            .MatchRegex($@"\| {code} \|.*`snapshot save` cannot write");
    }
}
