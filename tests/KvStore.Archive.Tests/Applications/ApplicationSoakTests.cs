using System.Diagnostics;
using System.Text.Json.Nodes;
using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Keeps Patroni, the Node.js package etcd3 and Kubernetes' API server running through the manual's procedures. They
/// start once, on etcd, and must work after each procedure.
/// </summary>
[Trait("Tier", "soak")]
public sealed class ApplicationSoakTests(ITestOutputHelper output)
{
    /// <summary>The name of a ConfigMap that the API server has seen, but that a recovery or restore loses.</summary>
    private const string Lost = "lost";

    private static readonly string _earlierServer = Path.Combine(
        Environment.GetEnvironmentVariable("KVSTORE_EARLIER_DIR") ?? Path.Combine(Checkout.Root, ".cache/earlier"),
        "kvstore"
    );

    [Fact]
    public async Task Applications_AfterEachProcedure_WorkWithoutARestart()
    {
        LocalKubernetes.SkipUnlessAskedFor();
        using var cluster = await ProcessCluster.StartAsync(new() { Program = Checkout.Etcd });
        using var patroni = new PatroniPair(cluster.Endpoints, tls: null);
        using var mirror = new NodeMirror(cluster.Members.Select(cluster.Url));
        using var folder = new TestFolder();
        using var kubernetes = new LocalKubernetes(folder, cluster.Endpoints);
        var procedures = new ClusterProcedures(cluster);
        List<string> steps = [];

        try
        {
            await StepAsync("etcd", () => kubernetes.StartAsync());
            await StepAsync("takeover", procedures.TakeOverAsync);
            await StepAsync("rollback-and-upgrade", async () =>
            {
                await procedures.RollAsync(_earlierServer);
                await procedures.RollAsync(Checkout.Server);
            });
            mirror.Listings.Should().Be(1, "a watch outlasts a takeover and an upgrade");
            await StepAsync("recovery", () => procedures.RecoverAsync(WriteLostDataAsync));
            await StepAsync("archive-restore", () => procedures.RestoreArchiveAsync(WriteLostDataAsync));
            await StepAsync("backup-restore", () => procedures.RestoreBackupAsync(WriteLostDataAsync));
            await StepAsync("replacement", procedures.ReplaceAsync);
            mirror.Listings.Should().Be(4, "only the recovery and the two restores end a watch");
        }
        catch
        {
            output.WriteLine(cluster.Logs);
            throw;
        }

        Task WriteLostDataAsync() => CreateConfigMapAsync(kubernetes, Lost, expected: [.. steps, Lost]);

        async Task StepAsync(string name, Func<Task> procedure)
        {
            var clock = Stopwatch.StartNew();
            await procedure();
            output.WriteLine($"{name}: the cluster serves after {clock.Elapsed.TotalSeconds:F0} s");
            steps.Add(name);
            await Task.WhenAll(
                patroni.CheckAsync(name),
                mirror.CheckAsync(name),
                CreateConfigMapAsync(kubernetes, name, expected: [.. steps])
            );
            output.WriteLine($"{name}: all applications have passed after {clock.Elapsed.TotalSeconds:F0} s");
        }
    }

    /// <summary>Patroni uses the JSON gateway. Its user is made as the manual's user for an application.</summary>
    [Fact]
    public async Task Patroni_WithOnlyACertificate_SwitchesOver()
    {
        LocalKubernetes.SkipUnlessAskedFor();
        using var cluster = await ProcessCluster.StartWithTlsAsync(3, "--json-cert-users=patroni");
        await TestCertificates.MakeAsync(cluster.Certificates, "client", "patroni");
        string[] commands =
        [
            "user add root --no-password",
            "user grant-role root root",
            "user add patroni --no-password",
            "role add patroni",
            "role grant-permission patroni --prefix readwrite /service/",
            "user grant-role patroni patroni",
            "auth enable",
        ];
        foreach (var command in commands)
            await cluster.Ctl().SucceedAsync(command.Split(' '));

        using var patroni = new PatroniPair(cluster.Endpoints, cluster.ClientTls(name: "patroni"));

        await patroni.CheckAsync("certificate");
    }

    /// <summary>Creates a ConfigMap, and waits until the API server's cache has only the expected names.</summary>
    private static async Task CreateConfigMapAsync(LocalKubernetes kubernetes, string name, HashSet<string> expected)
    {
        string[] cached = [];
        await Until.TrueAsync(
            async () =>
            {
                await kubernetes.AttemptAsync($"create configmap {name}");
                cached = await CachedConfigMapsAsync(kubernetes);
                return expected.SetEquals(cached);
            },
            interval: TimeSpan.FromSeconds(1),
            details: () => $"it has {string.Join(", ", cached)}",
            what: $"the API server has the ConfigMaps {string.Join(", ", expected)}"
        );
    }

    private static async Task<string[]> CachedConfigMapsAsync(LocalKubernetes kubernetes)
    {
        var list = await kubernetes.AttemptAsync("get --raw /api/v1/namespaces/default/configmaps?resourceVersion=0");
        if (list is null)
            return [];
        var items = JsonNode.Parse(list)!["items"]!.AsArray();
        return [.. items.Select(static item => (string)item!["metadata"]!["name"]!)];
    }
}
