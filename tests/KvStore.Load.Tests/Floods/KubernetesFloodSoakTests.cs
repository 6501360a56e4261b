using System.Globalization;
using KvStore.Benchmarks;

namespace KvStore.Load.Tests;

/// <summary>
/// A real API server, controller manager and scheduler use three members with mutual TLS, which are flooded for
/// KVSTORE_FLOOD_MINUTES. The flooding calls may fail, but every update of a Kubernetes Lease must succeed.
/// </summary>
[Trait("Tier", "soak")]
public sealed class KubernetesFloodSoakTests(ITestOutputHelper output)
{
    private static readonly string? _minutes = Environment.GetEnvironmentVariable("KVSTORE_FLOOD_MINUTES");

    private static readonly string[] _apiFlags =
    [
        // Compact often, because the test writes tens of megabytes a second, which must not fill the disk.
        "--etcd-compaction-interval=10s",
        // Without a cache, each list of ConfigMaps reaches the store.
        "--watch-cache-sizes=configmaps#0",
    ];

    public static bool IsAskedFor => _minutes is not null;

    [Fact(Skip = "set KVSTORE_FLOOD_MINUTES", SkipUnless = nameof(IsAskedFor))]
    public async Task ControlPlane_InEachFloodAndInAllTogether_KeepsItsLeases()
    {
        var duration = TimeSpan.FromMinutes(int.Parse(_minutes!, CultureInfo.InvariantCulture));
        using var store = await StartStoreAsync(links: null);
        await store.FillAsync(CallerGroup.ListedKeys);
        using var api = await ApiServer.StartAsync(store, _apiFlags);
        CallerGroup[] floods =
        [
            AtAllMembers(CallerGroup.Puts(callers: 4_000, bytes: 1_000)),
            AtAllMembers(CallerGroup.Puts(callers: 300, bytes: 200_000)),
            AtAllMembers(CallerGroup.Lists(callers: 150)),
            ConfigMapWorkload.Updates(api.Http, callers: 32),
            ConfigMapWorkload.Lists(api.Http, callers: 16),
        ];

        await FloodAndCheckAsync(store, api, duration, phases: [.. floods.Chunk(1), floods]);
    }

    [Fact(Skip = "set KVSTORE_FLOOD_MINUTES", SkipUnless = nameof(IsAskedFor))]
    public async Task ControlPlane_BesideBulkWritersOnSlowLinks_KeepsItsLeases()
    {
        await using var links = new PeerLinks(Conditions.SlowLink);
        using var store = await StartStoreAsync(links);
        using var api = await ApiServer.StartAsync(store, _apiFlags);
        CallerGroup[] floods = [Conditions.BulkWriters, ConfigMapWorkload.Updates(api.Http, callers: 16)];

        await FloodAndCheckAsync(store, api, TimeSpan.FromMinutes(1), phases: [.. floods.Chunk(1)]);
    }

    private static Task<MeasuredCluster> StartStoreAsync(PeerLinks? links)
    {
        var program = LoadedPrograms.Server;
        var flags = ServerProgram.Of(program).KubeadmFlags;
        return MeasuredCluster.StartAsync(program, members: 3, memoryBytes: 2L << 30, flags, usesTls: true, links);
    }

    private static CallerGroup AtAllMembers(CallerGroup group) =>
        group with
        {
            Connections = 12,
            Through = Route.AllMembers,
        };

    private async Task FloodAndCheckAsync(
        MeasuredCluster store,
        ApiServer api,
        TimeSpan duration,
        CallerGroup[][] phases
    )
    {
        using var scheduler = new ElectedComponent("kube-scheduler", store, api);
        using var manager = new ElectedComponent(
            "kube-controller-manager",
            store,
            api,
            "--flex-volume-plugin-dir=plugins"
        );
        await ConfigMapWorkload.CreateAsync(api.Http);
        await scheduler.UntilLeaderAsync();
        await manager.UntilLeaderAsync();

        foreach (var phase in phases)
        {
            var floods = await Task.WhenAll(phase.Select(group => group.RunAsync(store, duration / phases.Length)));
            output.WriteLine("- " + string.Join<GroupResult>("\n  with ", floods));
            Assert.False(api.Process.HasExited, $"kube-apiserver exited: {api.Process.Errors}");
            string[] faults = [.. scheduler.Faults(), .. manager.Faults()];
            Assert.True(faults.Length == 0, string.Join('\n', faults));
            floods.Should().OnlyContain(static flood => flood.Load.Done > 0, "each flood must reach the store");
        }

        await CheckLeaseUpdatesAsync(api);
        var compacted = await store.SumAsync(static line =>
            line.StartsWith("etcd_debugging_mvcc_compact_revision ", StringComparison.Ordinal)
        );
        compacted.Should().BePositive("the API server's compactions must get through");
    }

    /// <summary>
    /// Checks in the API server's metrics that every update of a Lease succeeded, including the updates of its own
    /// Lease.
    /// </summary>
    private async Task CheckLeaseUpdatesAsync(ApiServer api)
    {
        var metrics = await api.Http.GetStringAsync(new Uri("/metrics", UriKind.Relative));
        var updates = metrics
            .Split('\n')
            .Where(static line => line.StartsWith("apiserver_request_total{", StringComparison.Ordinal))
            .Where(static line => line.Contains("resource=\"leases\"", StringComparison.Ordinal))
            .Where(static line => line.Contains("verb=\"PUT\"", StringComparison.Ordinal))
            .ToList();
        updates.ForEach(output.WriteLine);
        updates.Should().ContainSingle("all updates of Leases must succeed").Which.Should().Contain("code=\"200\"");
    }
}
