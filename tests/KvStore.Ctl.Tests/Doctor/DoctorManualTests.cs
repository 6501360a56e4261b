using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Checks that everything doctor's findings refer to exists, and that the manual and the alerts agree with the
/// findings.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class DoctorManualTests
{
    private static readonly string _checks = string.Concat(
        Directory
            .GetFiles(Path.Combine(Checkout.Root, "src/Apps/KvStore.Ctl/Commands/Doctor/Checks"))
            .Select(File.ReadAllText)
    );

    private static readonly List<(string Name, string Severity)> _rows =
    [
        .. Regex
            .Matches(Read("docs/reference/findings.md"), @"(?m)^\| `(\w+)` \| (\w+)")
            .Select(static row => (row.Groups[1].Value, row.Groups[2].Value)),
    ];

    [Fact]
    public void Pages_HaveTheirHeadings() =>
        Ailment
            .All.Select(static ailment => ailment.Page.Split('#'))
            .Should()
            .AllSatisfy(static page =>
                Regex
                    .Matches(Read("docs/" + page[0]), "(?m)^#+ (.*)")
                    .Select(static heading =>
                        Regex.Replace(heading.Groups[1].Value.ToLowerInvariant(), "[^a-z0-9 -]", "").Replace(' ', '-')
                    )
                    .Should()
                    .Contain(page[1], page[0])
            );

    /// <summary>
    /// Searches the tests' sources for calls of <c>Consultation.UntilAsync</c>, which runs doctor on real
    /// members and requires exactly the given findings.
    /// </summary>
    [Fact]
    public void EveryFinding_IsPlantedInARealMember()
    {
        var tests = string.Concat(
            Directory
                .GetFiles(Path.Combine(Checkout.Root, "tests/KvStore.Ctl.Tests/Doctor"), "*.cs")
                .Append(Path.Combine(Checkout.Root, "tests/KvStore.Ctl.Tests/ReadReplicaTests.cs"))
                .Select(File.ReadAllText)
        );
        Regex
            .Matches(tests, """await UntilAsync\(\s*\[\s*(?:"(\w+)",?\s*)+\]""")
            .SelectMany(static call => call.Groups[1].Captures.Select(static name => name.Value))
            .Distinct()
            .Should()
            .BeEquivalentTo(Ailment.All.Select(static ailment => ailment.Name));
    }

    [Fact]
    public void Commands_OfTheAdvice_Exist()
    {
        var commands = Regex
            .Matches(_checks, "`kvctl ([^`]+)`")
            .Select(static command => command.Groups[1].Value.Replace("SIZE", "8GiB").Split(' '))
            .ToList();
        commands
            .Should()
            .HaveCountGreaterThan(10)
            .And.AllSatisfy(static words =>
            {
                var found = CommandLine.Parse(CommandTree.Root, words).CommandResult.Command;
                found.Should().BeOfType<CtlCommand>();
                words.Should().Contain(found.Name);
            });
    }

    [Fact]
    public async Task Flags_OfTheAdvice_AreThoseOfKvctlOrTheServer()
    {
        var help = (await ChildProcess.RunAsync(Checkout.Server, ["--help"])).Output;
        Regex
            .Matches(_checks, @"Set\(\s*""--([a-z-]+)")
            .Select(static setting => setting.Groups[1].Value)
            .Should()
            .NotBeEmpty()
            .And.OnlyContain(flag => help.Contains($"  --{flag} "));
        Regex
            .Matches(Regex.Replace(_checks, "`kvctl [^`]+`|(?m)///.*", ""), "--[a-z-]+")
            .Select(static flag => flag.Value)
            .Except(GlobalFlags.All.Select(static flag => flag.Name))
            .Should()
            .NotBeEmpty()
            .And.OnlyContain(flag => help.Contains($"  {flag} "));
    }

    [Fact]
    public void Manual_ListsEveryFinding_WithTheSeverityOfItsAlert()
    {
        _rows.Select(static row => row.Name).Should().Equal(Ailment.All.Select(static ailment => ailment.Name));
        Regex
            .Matches(_checks, @"Ailment\.(\w+)")
            .Select(static use => PublishedName(use.Groups[1].Value))
            .Distinct()
            .Should()
            .BeEquivalentTo(_rows.Select(static row => row.Name));
        var alerts = Regex
            .Matches(Read("deploy/monitoring/alerts.yml"), @"(?s)alert: (\w+).*?severity: (\w+)")
            .Select(static alert => (alert.Groups[1].Value, alert.Groups[2].Value));
        _rows.Should().Contain(alerts.Where(static alert => _rows.Exists(row => row.Name == alert.Item1)));
    }

    [Theory]
    [InlineData(128, "unknown finding \"NoSuch\"", "--ignore=notls,NoSuch")]
    [InlineData(128, "--interval must be", "--interval=0")]
    [InlineData(128, "accepts no arguments", "127.0.0.1:1")]
    [InlineData(128, "unsupported scheme", "--endpoints=ftp://127.0.0.1:1")]
    [InlineData(4, "supports only", "-w=fields")]
    public async Task Mistake_InTheCommandLine_IsAnError(int code, string text, string word)
    {
        var run = new CtlRun();
        (await run.RunAsync("doctor", "--endpoints=127.0.0.1:1", word), run.Output).Should().Be((code, ""));
        run.Errors.Should().StartWith("Error: ").And.Contain(text);
    }

    [Fact]
    public void LettersDo_MeanDowngrade_AsInEtcdctl() =>
        CommandLine.FindChild(CommandTree.Root, "do")!.Name.Should().Be("downgrade");

    /// <summary>A field of <see cref="Ailment"/> may be named differently from the finding that it holds.</summary>
    private static string PublishedName(string field) =>
        ((Ailment)typeof(Ailment).GetField(field)!.GetValue(null)!).Name;

    private static string Read(string file) => File.ReadAllText(Path.Combine(Checkout.Root, file));
}
