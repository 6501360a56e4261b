using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests that a corruption check that finds nothing is still reported, so that an operator can see that it runs.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class CorruptionCheckLogTests
{
    [Fact]
    public async Task Check_ThatFindsNothing_IsInTheLogAndInTheMetrics()
    {
        using var folder = new TestFolder();
        using var member = ServerProcess.OneMember(
            Checkout.Server,
            folder.Combine("data"),
            "--corrupt-check-time",
            "100ms"
        );
        member.Start();
        await member.UntilReadyAsync();

        await member.UntilLoggedAsync("finished peer corruption check");

        member
            .Process.Errors.Should()
            .Contain("\"revision\":1,\"number-of-peers-checked\":0,\"number-of-peers-skipped\":0");
        using var http = new HttpClient();
        (await MetricsPage.ReadAsync(http, member))["etcd_mvcc_hash_rev_duration_seconds_count"].Should().BePositive();
    }
}
