using KvStore.Testing;

namespace KvStore.Faults.Tests;

/// <summary>
/// Runs the first examples of the README and the manual, each against a new member. They are in this project because
/// build.sh prepares Go and Python for it.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ManualExampleTests : IAsyncLifetime
{
    private const string SoftwarePage = "docs/concepts/software.md";

    private readonly OneMember _member = new();

    public ValueTask InitializeAsync() => _member.InitializeAsync();

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Fact]
    public async Task GoExample_PrintsTheValue() =>
        (await OutputOfAsync(Checkout.GoExample, _member.Endpoint)).Should().Be("hello\n");

    // Only the distribution's own interpreter finds the distribution's packages.
    [Fact]
    public async Task PythonExample_PrintsTheValue() =>
        (await OutputOfAsync("/usr/bin/python3", "-c", BlockOf(SoftwarePage, "python"))).Should().Be("hello\n");

    [Fact]
    public async Task CurlExample_GetsTheShownAnswer()
    {
        var output = await OutputOfAsync("bash", "-ec", BlockOf(SoftwarePage, "sh"));
        output.Should().Contain(BlockOf(SoftwarePage, "json").TrimEnd());
    }

    [Fact]
    public async Task ReadmeExample_PrintsTheShownOutput()
    {
        var steps = BlockOf("README.md", "console").Split("$ kvctl ", StringSplitOptions.RemoveEmptyEntries);
        steps.Should().NotBeEmpty();
        foreach (var step in steps)
        {
            var commandAndOutput = step.Split('\n', 2);
            var output = await Kvctl.At(_member.Endpoint).SucceedAsync(commandAndOutput[0].Split(' '));
            output.Should().Be(commandAndOutput[1]);
        }
    }

    private static async Task<string> OutputOfAsync(string program, params string[] arguments)
    {
        var result = await ChildProcess.RunAsync(program, arguments);
        Assert.True(result.ExitCode == 0, result.Errors);
        return result.Output;
    }

    /// <summary>Returns a page's only code block in a language, with the port of this test's member.</summary>
    private string BlockOf(string page, string language)
    {
        var text = File.ReadAllText(Path.Combine(Checkout.Root, page));
        var fromBlockOn = text.Split($"```{language}\n").Skip(1).Single();
        var port = _member.Endpoint.Split(':')[^1];
        return fromBlockOn.Split("```")[0].Replace("2379", port, StringComparison.Ordinal);
    }
}
