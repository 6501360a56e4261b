using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>
/// Runs Kubernetes' real API server, namespace controller and garbage collector on loopback, against a member that has
/// an archive.
/// </summary>
[Trait("Tier", "soak")]
public sealed class KubernetesRevertTests
{
    private static readonly string[] _kinds =
    [
        "configmaps",
        "secrets",
        "serviceaccounts",
        "deployments",
        "replicasets",
    ];

    [Fact]
    public async Task DeletedNamespace_IsReverted_AndWatchersSeeItsObjectsReturn()
    {
        LocalKubernetes.SkipUnlessAskedFor();
        await using var member = new ArchivingMember { Flags = [] };
        await member.InitializeAsync();
        using var kubernetes = new LocalKubernetes(member.Folder, member.Server.Endpoint);
        await kubernetes.StartAsync();
        using var controllers = kubernetes.Start(
            "kube-controller-manager",
            "--kubeconfig=kubeconfig",
            "--leader-elect=false",
            "--secure-port=0",
            "--flex-volume-plugin-dir=plugins",
            "--controllers=namespace,garbagecollector,serviceaccount,deployment"
        );
        foreach (
            var words in new[]
            {
                "create namespace shop",
                "-n shop create configmap settings --from-literal=colour=blue",
                "-n shop create secret generic token --from-literal=a=b",
                "-n shop create deployment web --image=none --replicas=0",
            }
        )
        {
            (await kubernetes.AttemptAsync(words)).Should().NotBeNull(words);
        }

        var listing =
            $"-n shop get {string.Join(',', _kinds)} --no-headers -o custom-columns=K:.kind,N:.metadata.name,U:.metadata.uid,D:.data";
        string? before = null;
        await Until.TrueAsync("the controllers have added theirs", async () =>
            (before = await kubernetes.AttemptAsync(listing))!.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length
            == _kinds.Length
        );
        using var watcher = kubernetes.Kubectl(
            "get configmaps -A --field-selector=metadata.namespace=shop --watch --output-watch-events --no-headers"
        );
        using var namespaces = kubernetes.Kubectl(
            "get namespaces --field-selector=metadata.name=shop --watch --output-watch-events --no-headers"
        );
        await Until.TrueAsync("the watchers run", () =>
            Task.FromResult(watcher.Output.Length > 0 && namespaces.Output.Length > 0)
        );
        var time = ArchiveTimes.Text(DateTime.UtcNow);

        (await kubernetes.AttemptAsync("delete namespace shop")).Should().NotBeNull();
        (await kubernetes.AttemptAsync(listing)).Should().BeEmpty();
        await member.SucceedAsync([
            "archive",
            "revert",
            member.Url,
            "--to-time",
            time,
            "--prefix",
            "/registry/namespaces/shop",
            .. _kinds.SelectMany(static kind => new[] { "--prefix", $"/registry/{kind}/shop/" }),
        ]);

        (await kubernetes.AttemptAsync(listing)).Should().Be(before);
        (await kubernetes.AttemptAsync("get namespace shop -o jsonpath={.status.phase}")).Should().Be("Active\n");
        (await kubernetes.AttemptAsync("-n shop create configmap later")).Should().NotBeNull();
        await Until.TrueAsync("the watcher has caught up", () =>
            Task.FromResult(watcher.Output.Contains("later", StringComparison.Ordinal))
        );
        watcher.Output.Should().Match("ADDED*settings*\nDELETED*settings*\nADDED*settings*\nADDED*later*");
        namespaces.Output.Should().Match("*DELETED*\nADDED*shop*Active*");
    }
}
