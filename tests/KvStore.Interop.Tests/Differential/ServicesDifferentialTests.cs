using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Runs one seeded sequence over all services: keys, leases, members, maintenance and alarms. Several users send the
/// requests over gRPC or JSON, with authentication on and off. KVSTORE_DIFFERENTIAL and KVSTORE_SEED work as in
/// <see cref="DifferentialTests"/>.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class ServicesDifferentialTests(ITestOutputHelper output)
{
    private const int LogInEvery = 50;
    private const int ExpireEvery = 600;

    /// <summary>
    /// The number of RPCs in KV, Lease, Cluster, Maintenance and Auth, without those that
    /// docs/internals/testing/differential.md lists under "Not compared".
    /// </summary>
    private const int RpcsCompared = 38;

    [Fact]
    public async Task RandomRequestsOfAllServices_GetEtcdsAnswers()
    {
        var requests = Asked.Requests(2000);
        var seed = Asked.Seed;
        using var folder = new TestFolder();
        using var etcd = ServerProcess.OneMember(Checkout.Etcd, folder.Combine("etcd"), "--bcrypt-cost=4");
        using var other = ServerProcess.OneMember(
            Asked.Program,
            folder.Combine("other"),
            "--bcrypt-cost=4",
            "--cors=*"
        );
        etcd.Start();
        other.Start();
        await etcd.UntilReadyAsync();
        await other.UntilReadyAsync();
        using var servers = new ServerPair(etcd.Endpoint, other.Endpoint);
        var mix = new ServicesMix(servers, seed);
        await mix.BeginAsync();
        for (var i = 0; i < requests; i++)
        {
            if (i % LogInEvery == 0)
                await mix.LogInAsync(i % (2 * LogInEvery) == 0 ? "p1" : "p2");
            await mix.StepAsync(i);
            if (i % ExpireEvery == ExpireEvery - 1)
                await mix.ExpireAsync(i);
        }

        output.WriteLine($"seed {seed}, {requests} requests: {mix.Comparison.Summary}");
        mix.Comparison.Differences.AssertNone();
        // A run proves little unless enough requests were accepted and enough were refused (C18 in
        // testing/failures.md).
        mix.Comparison.Answered.Should()
            .BeGreaterThan(requests / 4, $"{mix.Comparison.Answered} of {requests} were answered");
        mix.Comparison.Denied.Should()
            .BeGreaterThan(requests / 20, $"{mix.Comparison.Denied} of {requests} were denied");
        mix.Comparison.Rpcs.Should().Be(RpcsCompared);
        mix.Expired.Should().BeGreaterThan(0, "a lease expires");
    }
}
