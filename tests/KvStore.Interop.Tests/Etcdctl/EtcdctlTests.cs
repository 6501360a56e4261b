using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// The client of an older generation, too, sees the same in our server as in etcd's; that of 3.5 runs the scripts of
/// <see cref="CtlComparisonTests"/>.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class EtcdctlTests
{
    /// <summary>A comparison that lost its lines would be green (C18).</summary>
    private const int StepsMin = 60;

    /// <summary>
    /// etcdctl 3.4 sends an endpoint with a scheme whole as the authority of some calls: every second line has one.
    /// </summary>
    [Fact]
    public async Task Etcdctl34_WithEndpointsAsUrls_SeesWhatItSeesInEtcd()
    {
        var expected = await RecordedAnswers.OfAsync("Ctl/testdata/etcdctl34", () => RunAsync(Checkout.Etcd));
        expected.Count.Should().BeGreaterThanOrEqualTo(StepsMin, $"{expected.Count} steps");
        var differences = ScriptStep
            .Differences(expected, await RunAsync(Checkout.Server), [], "etcdctl 3.4 at this server", isOurServer: true)
            .ToList();
        differences.Count.Should().Be(0, string.Join("\n\n", differences));
    }

    private static async Task<IReadOnlyList<ScriptStep>> RunAsync(string program)
    {
        using var folder = new TestFolder();
        using var server = await ScriptServer.StartAsync(program, folder.Path);
        var tool = new ScriptTool(Checkout.OldEtcdctl, ToolStart.Always, isKvctl: false);
        return await new ScriptRun(tool, server.Endpoint, folder.Path) { HasSchemes = true }.RunAsync(
            ScriptLine.ReadAll("etcdctl34.txt")
        );
    }
}
