using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Checks that every command block of the operator's guide is run by some test.</summary>
[Trait("Tier", "e2e")]
public sealed partial class OperationsGuideTests
{
    [Fact]
    public void EveryBlock_HasANameOfItsOwn()
    {
        OperationsGuide.Blocks.Count.Should().BeGreaterThan(20, $"only {OperationsGuide.Blocks.Count} blocks");
        Assert.All(OperationsGuide.Blocks, block =>
        {
            block.Key.Should().NotBe("");
            block.Should().ContainSingle();
        });
        OperationsGuide
            .Text.AsSpan()
            .Count("```")
            .Should()
            .Be(2 * OperationsGuide.Blocks.Count, "an indented block would not be found");
    }

    [Fact]
    public void EveryBlock_IsRunOnMachines()
    {
        var run =
            from file in Directory.EnumerateFiles(
                Path.Combine(Checkout.Root, "tests/machines/KvStore.Machines.Tests/Guide"),
                "*.cs"
            )
            from Match call in BlockCall().Matches(File.ReadAllText(file))
            select call.Groups[1].Value;
        run.Distinct().Should().BeEquivalentTo(OperationsGuide.Blocks.Select(block => block.Key));
    }

    [Fact]
    public void FirstStart_IsOneCommandAndThreeOnEachMember_AlsoInTheReadme()
    {
        var create = OperationsGuide.Block("create").TrimEnd();
        var start = OperationsGuide.Block("first-start").TrimEnd().Split(" &&\n  ");
        start.Should().HaveCount(3);
        start.Append(create).Should().AllSatisfy(command => command.Should().NotContainAny("\n", ";", "|", "&"));
        File.ReadAllText(Path.Combine(Checkout.Root, "README.md"))
            .Should()
            .ContainAll(create, "apt-get install ./kvstore_", "kvctl member install ", start[2]);
    }

    /// <summary>
    /// The takeover playbook is checked separately, because OperationsGuide does not include takeover.md.
    /// </summary>
    [Fact]
    public void EveryPlaybook_IsOnThePageOfItsTask_WithTheVariablesOfItsManual()
    {
        var manual = File.ReadAllLines(Path.Combine(Checkout.Root, "docs/operate/ansible.md"));
        var playbooks = Directory
            .GetFiles(Path.Combine(Checkout.Root, "deploy/ansible/playbooks"), "*.yml")
            .Select(Path.GetFileNameWithoutExtension);
        OperationsGuide.Playbooks.Keys.Append("takeover").Should().BeEquivalentTo(playbooks);
        File.ReadAllLines(Path.Combine(Checkout.Root, "docs/operate/takeover.md"))
            .Should()
            .Contain("ansible-playbook -i inventory.yml kvstore.cluster.takeover");
        foreach (var (name, block) in OperationsGuide.Playbooks)
        {
            block
                .Should()
                .MatchRegex(
                    $$"""^ansible-playbook -i inventory.yml kvstore.cluster.{{name}}( -e "( ?kvstore_\w+=\$\{\w+:\?\})+")?\n$"""
                );
            var row = Array.Find(manual, line => line.StartsWith($"| `{name}` |", StringComparison.Ordinal)) ?? "";
            Variable()
                .Matches(block)
                .Select(match => match.Value)
                .Should()
                .BeSubsetOf(Variable().Matches(row).Select(match => match.Value));
        }
    }

    [Fact]
    public void NoBlock_DefinesAFunction_OrReachesAnotherMachine() =>
        Assert.All(OperationsGuide.Blocks, block => block.Single().Should().NotContainAny("() {", "ssh ", "set -e"));

    [Fact]
    public async Task EveryBlock_IsValidBash()
    {
        foreach (var block in OperationsGuide.Blocks)
            (await ChildProcess.RunAsync("bash", ["-n", "-c", block.Single(), block.Key]))
                .Should()
                .Be(new ProcessResult(0, "", ""));
    }

    [GeneratedRegex("""(?:RunBlockAsync|OperationsGuide\.Block)\(\s*"([^"]+)["]""")]
    private static partial Regex BlockCall();

    [GeneratedRegex(@"kvstore_\w+")]
    private static partial Regex Variable();
}
