using KvStore.Testing;

namespace KvStore.Archive.Tests;

/// <summary>Kubernetes' own API server and its controllers of namespaces and garbage, on loopback, with a KvStore member that has an archive.</summary>
public sealed class KubernetesRevertTests
{
    private static readonly string Programs = Path.Combine(Checkout.Root, ".cache/kubernetes/bin");

    private static readonly string[] Kinds = ["configmaps", "secrets", "serviceaccounts", "deployments", "replicasets"];

    [Fact]
    public async Task DeletedNamespace_IsReverted_AndWatchersSeeItsObjectsReturn()
    {
        Assert.SkipUnless(Environment.GetEnvironmentVariable("KVSTORE_KUBERNETES") == "1", "a longer test: set KVSTORE_KUBERNETES=1");
        await using var member = new ArchivingMember { Flags = [] };
        await member.InitializeAsync();
        var port = await WriteConfigurationAsync(member.Folder);
        ChildProcess Start(string program, params string[] words) => ChildProcess.Start(Path.Combine(Programs, program), words, folder: member.Folder.Path);
        ChildProcess Kubectl(string words) => Start("kubectl", ["--kubeconfig=kubeconfig", "--cache-dir=cache", .. words.Split(' ')]);
        async Task<string?> AttemptAsync(string words)
        {
            using var kubectl = Kubectl(words);
            await kubectl.WaitForExitAsync(TimeSpan.FromMinutes(2));
            return kubectl.ExitCode == 0 ? kubectl.Output : null;
        }

        using var api = Start(
            "kube-apiserver", "--etcd-servers=http://" + member.Server.Endpoint, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", $"--secure-port={port}",
            "--endpoint-reconciler-type=none", "--tls-cert-file=api.crt", "--tls-private-key-file=api.key", "--client-ca-file=ca.crt", "--anonymous-auth=false",
            "--service-account-key-file=api.key", "--service-account-signing-key-file=api.key", "--service-account-issuer=https://localhost");
        await Until.TrueAsync("the API server is ready", async () => await AttemptAsync("get --raw /readyz") is not null);
        using var controllers = Start(
            "kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0", "--flex-volume-plugin-dir=plugins",
            "--controllers=namespace,garbagecollector,serviceaccount,deployment");
        foreach (var words in new[]
        {
            "create namespace shop", "-n shop create configmap settings --from-literal=colour=blue", "-n shop create secret generic token --from-literal=a=b",
            "-n shop create deployment web --image=none --replicas=0",
        })
        {
            (await AttemptAsync(words)).Should().NotBeNull(words);
        }

        var listing = $"-n shop get {string.Join(',', Kinds)} --no-headers -o custom-columns=K:.kind,N:.metadata.name,U:.metadata.uid,D:.data";
        string? before = null;
        await Until.TrueAsync("the controllers have added theirs", async () =>
            (before = await AttemptAsync(listing))!.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length == Kinds.Length);
        using var watcher = Kubectl("get configmaps -A --field-selector=metadata.namespace=shop --watch --output-watch-events --no-headers");
        using var namespaces = Kubectl("get namespaces --field-selector=metadata.name=shop --watch --output-watch-events --no-headers");
        await Until.TrueAsync("the watchers run", () => Task.FromResult(watcher.Output.Length > 0 && namespaces.Output.Length > 0));
        var time = ArchiveTimes.Text(DateTime.UtcNow);

        (await AttemptAsync("delete namespace shop")).Should().NotBeNull();
        (await AttemptAsync(listing)).Should().BeEmpty();
        await member.SucceedAsync(
        [
            "archive", "revert", member.Url, "--to-time", time, "--prefix", "/registry/namespaces/shop",
            .. Kinds.SelectMany(static kind => new[] { "--prefix", $"/registry/{kind}/shop/" }),
        ]);

        (await AttemptAsync(listing)).Should().Be(before);
        (await AttemptAsync("get namespace shop -o jsonpath={.status.phase}")).Should().Be("Active\n");
        (await AttemptAsync("-n shop create configmap later")).Should().NotBeNull();
        await Until.TrueAsync("the watcher has caught up", () => Task.FromResult(watcher.Output.Contains("later", StringComparison.Ordinal)));
        watcher.Output.Should().Match("ADDED*settings*\nDELETED*settings*\nADDED*settings*\nADDED*later*");
        namespaces.Output.Should().Match("*DELETED*\nADDED*shop*Active*");
    }

    private static async Task<int> WriteConfigurationAsync(TestFolder folder)
    {
        await TestCertificates.MakeAsync(folder.Path, "ca");
        await TestCertificates.MakeAsync(folder.Path, "member", "api", "127.0.0.1");
        var port = FreePorts.Take(1)[0];
        await File.WriteAllTextAsync(folder.Combine("kubeconfig"), $$"""
            apiVersion: v1
            kind: Config
            clusters: [{name: test, cluster: {server: "https://127.0.0.1:{{port}}", certificate-authority: ca.crt} }]
            users: [{name: test, user: {client-certificate: api.crt, client-key: api.key} }]
            contexts: [{name: test, context: {cluster: test, user: test} }]
            current-context: test
            """);
        return port;
    }
}
