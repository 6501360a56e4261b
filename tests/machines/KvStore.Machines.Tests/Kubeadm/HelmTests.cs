using static KvStore.Machines.Tests.ChartCluster;

namespace KvStore.Machines.Tests;

/// <summary>
/// The blocks of docs/operate/kubernetes.md on one real node with only IPv6. Two releases live side by side in one
/// namespace.
/// </summary>
/// <remarks>
/// The objects for cert-manager and the Prometheus operator, the NetworkPolicy and the settings for S3 are only
/// rendered and read. A change of the CA is not tested. <see cref="HelmNodesTests"/> has what needs several nodes.
/// </remarks>
[Collection(nameof(KubeadmTests))]
public sealed class HelmTests : IAsyncDisposable
{
    private const string Second = "1st.release-with-the-longest-name-that-helm-will-take";
    private const string Secrets =
        "kubectl get secret kvstore-{ca,server,client} -o 'jsonpath={.items[*].data}'; password root";

    private readonly ChartCluster _cluster = new(nodes: 1);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task EveryBlock_Works_AndNothingIsLostOrMadeAgain()
    {
        await _cluster.StartAsync(isIpv6: true);
        await ShellAsync($"cat > values.yaml <<'YAML'\n{Blocks["values"]}spread: {{shareNodes: true}}\nYAML");
        await InterruptedInstallationAsync();
        await BlockAsync("install");
        (await ShellAsync("kubectl get pod kvstore-0 -o 'jsonpath={.status.podIPs[*].ip}'"))
            .Should()
            .MatchRegex("^fd00:244:1::[0-9a-f]+$");
        await ShellAsync("fetch user-shop; tar -xzf $chart kvstore/members.sh");
        await Task.WhenAll(FirstReleaseAsync(), SecondReleaseAsync());
        _cluster
            .BlocksRun.Concat([
                "values",
                .. HelmNodesTests.OwnBlocks,
                .. HelmRepairTests.OwnBlocks,
                .. HelmOneNodeTests.OwnBlocks,
            ])
            .Should()
            .BeEquivalentTo(Blocks.Keys);
    }

    /// <summary>Installs with an image that the node lacks, and kills Helm while it waits.</summary>
    private async Task InterruptedInstallationAsync()
    {
        await ShellAsync(
            """
            helm install kvstore $chart -n kvstore --values values.yaml --set image.tag=missing,image.pullPolicy=Never &> /dev/null < /dev/null &
            echo $! > helm.pid
            """
        );
        await _cluster.First.UntilAsync("kubectl -n kvstore get pod kvstore-0 | grep ErrImageNeverPull");
        await ShellAsync("kill -KILL $(cat helm.pid)");
        await RefusedAsync(Blocks["install"], "another operation");
        await ShellAsync("helm -n kvstore uninstall kvstore");
    }

    private async Task FirstReleaseAsync()
    {
        var secrets = await ShellAsync(Secrets);
        (await ShellAsync("shop put /shop/a 1; shop get /config/a; shop --user root:$(password root) get greeting"))
            .Should()
            .Be("OK\ngreeting\nhello\n");
        await RefusedAsync("shop put /config/a 1", "permission denied");
        await _cluster.StartWriterAsync();

        await WrongUpgradesAsync();
        await InterruptedUpgradeAsync();
        await UpgradeAsync();
        await LostVolumeAsync();
        await InstallAgainAsync();
        await ScaleAsync();

        await ShellAsync("rm writing");
        var acknowledged = await _cluster.AcknowledgedAsync();
        (await _cluster.StoredAsync()).Should().Contain(acknowledged);
        (await ShellAsync(Secrets)).Should().Be(secrets);

        await BlockAsync("remove");
        await _cluster.First.UntilAsync(
            """[ -z "$(kubectl get all,persistentvolumeclaim,secret,configmap -l app.kubernetes.io/name=kvstore -o name 2>&1)" ]"""
        );
    }

    private async Task WrongUpgradesAsync()
    {
        var pods = await ShellAsync(Pods);
        await RefusedAsync("upgrade --set size=5", "the cluster has 3 members");
        await RefusedAsync("upgrade --set fullnameOverride=other", "would put an empty one in its place");
        await RefusedAsync("upgrade --set storage.size=30Gi", "the volumes are 20Gi");
        await RefusedAsync(
            "upgrade --set tls.source=cert-manager,tls.issuer.name=other",
            "another CA would lock all clients out"
        );
        await RefusedAsync("upgrade --set settings.ETCD_QUOTA_BACKEND_BYTES=lots", "a member would not start");
        await RefusedAsync("upgrade --set settings.ETCD_QUOTA=1", "unrecognized environment variable ETCD_QUOTA");
        await RefusedAsync(
            "upgrade --set tls.source=secret,tls.serverSecret=missing,tls.clientSecret=kvstore-client",
            "create the Secrets"
        );
        await RefusedAsync(
            "upgrade --set tls.source=secret,tls.serverSecret=kvstore-client,tls.clientSecret=kvstore-client",
            "other members would refuse"
        );
        (await ShellAsync(Pods)).Should().Be(pods);
    }

    /// <summary>Upgrades to a pod that no node has room for, and kills Helm while it waits.</summary>
    private async Task InterruptedUpgradeAsync()
    {
        var untouched = (await ShellAsync(Pods)).Split(' ')[..2];
        await ShellAsync(
            """
            helm upgrade kvstore $chart --values values.yaml --set resources.requests.cpu=1000 --wait &> /dev/null < /dev/null &
            echo $! > helm.pid
            """
        );
        await _cluster.First.UntilAsync("kubectl get pod kvstore-2 | grep Pending");
        await ShellAsync("kill -KILL $(cat helm.pid); shop put /shop/b 1");
        await RefusedAsync("upgrade", "another operation");
        await BlockAsync("rollback", Deployed);
        await ShouldServeAsync(members: 3);
        (await ShellAsync(Pods)).Split(' ').Should().StartWith(untouched);
    }

    /// <summary>
    /// Upgrades with settings that restart the members. The values have special characters that Kubernetes, the shell
    /// and kvctl must not expand.
    /// </summary>
    private async Task UpgradeAsync()
    {
        await ShellAsync(
            """
            cat > values.yaml <<'YAML'
            auth: {enabled: true, users: {shop: {"- $(KVCTL_KEY) * $$'": readwrite}, guest: {}}}
            settings: {ETCD_QUOTA_BACKEND_BYTES: 8589934592, ETCD_HOST_WHITELIST: "$(NAMESPACE)$$"}
            resources: {limits: {memory: 512Mi}}
            spread: {shareNodes: true}
            YAML
            kubectl patch secret kvstore-passwords --patch 'stringData: {shop: "$(a): \\*"}'
            """
        );
        await BlockAsync("upgrade");
        await ShellAsync(
            """shop --user 'shop:$(a): \*' put -- '- $(KVCTL_KEY) * $$'"'a" 1; secret kvstore-user-shop tls.crt | cmp - user-shop/tls.crt"""
        );
        await RefusedAsync("shop get /shop/a", "permission denied");
        (await ShellAsync("kv user list; kubectl exec kvstore-0 -- sh -c 'echo $ETCD_HOST_WHITELIST'"))
            .Should()
            .Be("guest\nroot\nshop\n$(NAMESPACE)$$\n");
        (
            await ShellAsync(
                "curl -fsS http://kvstore-0.kvstore-peers.kvstore.svc.cluster.local:2381/metrics | awk '/^(kvstore_memory_budget|etcd_server_quota_backend)_bytes/ { print $2 / 2^20 }'"
            )
        )
            .Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Should()
            .BeEquivalentTo("512", "8192");
    }

    private async Task LostVolumeAsync()
    {
        await ShellAsync("kubectl delete pod/kvstore-1 persistentvolumeclaim/data-kvstore-1");
        await _cluster.First.UntilAsync("kubectl logs kvstore-1 | grep 'its data is gone'");
        await RefusedAsync("upgrade --set podAnnotations.a=b", "kvstore-1.kvstore-peers.kvstore.svc:2379 is down");
        await ShellAsync("bash kvstore/members.sh rejoin kvstore-1");
        await ShouldServeAsync(members: 3);
    }

    private async Task InstallAgainAsync()
    {
        await ShellAsync(
            "helm uninstall kvstore --wait; kubectl wait --for delete --timeout 5m pod/kvstore-{0,1,2}; sed -i 's/, guest: {}//' values.yaml"
        );
        await RefusedAsync("upgrade --install --set size=1", "the cluster has 3 members");
        await BlockAsync("install");
        (await ShellAsync("kv user list; kv role list | grep -c helm")).Should().Be("root\nshop\n1\n");
    }

    private async Task ScaleAsync()
    {
        await RefusedAsync("COUNT=4\n" + Blocks["scale"], "/size");
        await BlockAsync("scale", "COUNT=5");
        await ShouldServeAsync(members: 5);
        await RefusedAsync("REVISION=1\n" + Blocks["rollback"], "the cluster has 5 members, but revision 1 has 3");
        await RefusedAsync("helm rollback kvstore 1", "the cluster has 5 members, but size is 3");
        await BlockAsync("rollback", Deployed);
        await BlockAsync("scale", "COUNT=3");
        await ShouldServeAsync(members: 3);
    }

    /// <summary>
    /// Installs a second release: one member with user-supplied Secrets and an archive. The first attempt must fail,
    /// because its client certificate is not root's.
    /// </summary>
    private async Task SecondReleaseAsync()
    {
        var name = (
            await ShellAsync($"helm template {Second} $chart -s templates/statefulset.yaml | sed -n 's/^  name: //p'")
        ).Trim();
        var (install, kv) = (
            $"helm upgrade --install {Second} $chart -f second.yaml",
            $"kubectl exec {name}-0 -- kvctl --command-timeout 40s"
        );
        var render = $"""
            helm template {Second} $chart -s templates/certificates.yaml -s templates/passwords.yaml --set auth.enabled=true,auth.users.nobody.x=read |
              sed 's/name: {name}-/name: given-/; /labels:/d' | kubectl apply -f - 2>&1
            """;
        await ShellAsync(render);
        (await ShellAsync(render + " | grep -c 'data: Forbidden: field is immutable' || true"))
            .Should()
            .Be("5\n", "a second rendering must replace no Secret");
        await ShellAsync(
            """
            kubectl create secret generic key --from-literal archive.key=$(printf %064d 7)
            kubectl create -f - <<'YAML'
            apiVersion: v1
            kind: PersistentVolumeClaim
            metadata: {name: archive}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
            YAML
            cat > second.yaml <<'YAML'
            size: 1
            tls: {source: secret, serverSecret: given-server, clientSecret: given-client}
            auth: {enabled: true, passwordSecret: given-passwords}
            archive: {url: "file:///archive", claimName: archive, keySecret: key}
            YAML
            """
        );
        await RefusedAsync($"{install} --set tls.clientSecret=given-user-nobody", "give it the common name root");
        await ShellAsync($"{install} --wait; {kv} put second 1");
        (await ShellAsync($"{kv} auth status; {kv} get greeting"))
            .Should()
            .MatchRegex(@"^Authentication Status: true\nAuthRevision: \d+\n$");
        await RefusedAsync(
            $"{install} --set tls.source=own,tls.serverSecret=,tls.clientSecret=",
            "a new CA would lock all clients out"
        );
        await _cluster.First.UntilAsync(
            $"{kv} archive log file:///archive --archive-key-file /keys/archive.key | grep second"
        );

        // Back up a single member, and delete its volume. It must not start as an empty cluster, although no peer can
        // tell it that it had data.
        await ShellAsync($"{kv} snapshot save /tmp/backup.db; kubectl exec {name}-0 -- cat /tmp/backup.db > backup.db");
        await ShellAsync($"kubectl delete pod/{name}-0 persistentvolumeclaim/data-{name}-0");
        await _cluster.First.UntilAsync($"kubectl logs {name}-0 | grep 'cannot fetch cluster info'");
        await ShellAsync($"STATEFULSET={name} bash kvstore/members.sh restore backup.db");
        (await ShellAsync($"{kv} get second")).Should().Be("second\n1\n");

        await ShellAsync($"helm uninstall {Second} --wait; kubectl delete persistentvolumeclaim/data-{name}-0");
        await RefusedAsync(install, "its volumes are gone");
    }

    /// <summary>
    /// Asserts that all members serve. Also waits for another write, so that each procedure has writes before and after
    /// it.
    /// </summary>
    private async Task ShouldServeAsync(int members)
    {
        await ShellAsync("kubectl rollout status statefulset/kvstore");
        (
            await ShellAsync(
                $"for n in $(seq 0 {members - 1}); do kubectl exec kvstore-$n -- kvctl get /shop/a --command-timeout 40s --print-value-only; done"
            )
        )
            .Should()
            .Be(string.Concat(Enumerable.Repeat("1\n", members)));
        (await ShellAsync("kv member list | grep -c ', started, .*, false$'")).Should().Be($"{members}\n");
        await _cluster.UntilWrittenAsync();
    }

    private Task RefusedAsync(string commands, string reason) => _cluster.RefusedAsync(commands, reason);

    private Task<string> BlockAsync(string name, string variables = "") => _cluster.BlockAsync(name, variables);

    private Task<string> ShellAsync(string commands) => _cluster.ShellAsync(commands);
}
