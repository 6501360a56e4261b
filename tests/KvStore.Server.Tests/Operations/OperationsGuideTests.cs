using System.Text.RegularExpressions;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Every command block of the guide has a test.</summary>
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
        OperationsGuide.Text.AsSpan().Count("```").Should().Be(2 * OperationsGuide.Blocks.Count, "an indented block would not be found");
    }

    [Fact]
    public void EveryBlock_IsRunOnMachines()
    {
        var run = from file in Directory.EnumerateFiles(Path.Combine(Checkout.Root, "tests/machines/KvStore.Machines.Tests/Guide"), "*.cs")
                  from Match call in BlockCall().Matches(File.ReadAllText(file))
                  select call.Groups[1].Value;
        run.Distinct().Should().BeEquivalentTo(OperationsGuide.Blocks.Select(block => block.Key));
    }

    [Fact]
    public async Task EveryBlock_IsValidBash()
    {
        foreach (var block in OperationsGuide.Blocks)
            (await ChildProcess.RunAsync("bash", ["-n", "-c", block.Single(), block.Key])).Should().Be(new ProcessResult(0, "", ""));
    }

    [GeneratedRegex("""(?:RunBlockAsync|SaveBlockAsync)\("([^"]+)["]""")]
    private static partial Regex BlockCall();
}
