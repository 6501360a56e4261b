using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Tests that etcdctl 3.4 prints the same for KvStore as for etcd. <see cref="CtlComparisonTests"/> covers etcdctl 3.5.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class EtcdctlTests
{
    /// <summary>
    /// The fewest command lines that the test must compare. Without this minimum, an empty or truncated script of
    /// commands would pass (C18 in testing/failures.md).
    /// </summary>
    private const int StepsMin = 60;

    /// <summary>
    /// In some calls, etcdctl 3.4 sends an endpoint's whole URL as the HTTP/2 authority. So every second line of the
    /// script gives the endpoint with a scheme.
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
