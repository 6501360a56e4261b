using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>The blocks of docs/operate/kubernetes.md on one real node. Two releases live side by side in one namespace.</summary>
/// <remarks>
/// The volumes are folders of the node. There is no kube-proxy, so clients connect to the pods' names and not to the Service's address.
/// The objects for cert-manager and the Prometheus operator, and the settings for S3, are only rendered and read. A drain, a change of the CA
/// and an upgrade between two releases are not tested.
/// </remarks>
[Collection(nameof(KubeadmTests))]
public sealed class HelmTests : IAsyncDisposable
{
    private const string Second = "1st.release-with-the-longest-name-that-helm-will-take";
    private const string Deployed = """REVISION=$(helm history kvstore -o json | jq '.[] | select(.status == "deployed").revision')""";
    private const string Pods = "kubectl get pod kvstore-{0,1,2} -o 'jsonpath={.items[*].metadata.uid}'";
    private const string Secrets = "kubectl get secret kvstore-{ca,server,client} -o 'jsonpath={.items[*].data}'; password root";

    /// <summary>`kv` runs kvctl in the first pod. `outside` runs it on the node, with the certificate that `fetch` has taken from a Secret.</summary>
    private const string Functions = """
        chart=kvstore-$VERSION.tgz
        kv() { kubectl exec kvstore-0 -- kvctl --command-timeout 40s "$@"; }
        secret() { kubectl get secret "$1" -o json | jq -r --arg key "$2" '.data[$key] | @base64d'; }
        password() { secret kvstore-passwords "$1"; }
        fetch() { mkdir -p $1; for file in ca.crt tls.crt tls.key; do secret kvstore-$1 $file > $1/$file; done; }
        outside() {
          KVCTL_ENDPOINTS=$(echo https://kvstore-{0,1,2}.kvstore-peers.kvstore.svc.cluster.local:2379 | tr ' ' ,) \
            KVCTL_CACERT=$1/ca.crt KVCTL_CERT=$1/tls.crt KVCTL_KEY=$1/tls.key kvctl "${@:2}"
        }
        shop() { outside user-shop "$@"; }
        upgrade() { helm upgrade kvstore $chart --values values.yaml "$@"; }

        """;

    private readonly Dictionary<string, string> _blocks = ShellText.BlocksOf("docs/operate/kubernetes.md");
    private readonly HashSet<string> _blocksRun = ["values"];
    private readonly Node _node = new(1);

    public async ValueTask DisposeAsync()
    {
        var state = await _node.AttemptAsync("kubectl get pods -A; tail -n 5 /var/log/coredns.log /var/log/pods/kvstore_*/*/*.log | cut -c1-400");
        TestContext.Current.TestOutputHelper?.WriteLine(state.Output);
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task EveryBlock_Works_AndNothingIsLostOrMadeAgain()
    {
        await StartAsync();
        await ShellAsync($"cat > values.yaml <<'YAML'\n{_blocks["values"]}YAML");
        await InterruptedInstallationAsync();
        await BlockAsync("install");
        await ShellAsync("fetch client; fetch user-shop; tar -xzf $chart kvstore/members.sh");
        await Task.WhenAll(FirstReleaseAsync(), SecondReleaseAsync());
        _blocksRun.Should().BeEquivalentTo(_blocks.Keys);
    }

    /// <summary>Part of the test, because xunit does not dispose of a class whose initialization has failed.</summary>
    private async Task StartAsync()
    {
        await _node.StartAsync(hub: _node.Container, "--sysctl=net.ipv4.ip_forward=1", Program(Checkout.Helm!), Program(".cache/coredns/bin/coredns"),
            Program("tests/machines/kubeadm/pods.sh"));
        await _node.RunBlockAsync("install");
        await _node.RunBlockAsync("stacked", $"ENDPOINT={_node.Address}:6443");
        // Controllers that lose their lease on a busy machine would restart.
        await _node.ShellAsync("""printf '%s: {extraArgs: [{name: leader-elect, value: "false"}]}\n' controllerManager scheduler >> kubeadm.yaml""");
        await _node.InitAsync();
        await _node.ShellAsync("""
            ctr -n k8s.io images import kvstore-$VERSION.oci.tar; pods.sh; echo nameserver 10.96.0.10 > /etc/resolv.conf
            kubectl create namespace kvstore; kubectl label namespace kvstore pod-security.kubernetes.io/enforce=restricted
            """);
    }

    private static string Program(string path) => $"--volume={Path.Combine(Checkout.Root, path)}:/usr/local/bin/{Path.GetFileName(path)}:ro";

    /// <summary>The node lacks the image. Helm is killed while it waits.</summary>
    private async Task InterruptedInstallationAsync()
    {
        await ShellAsync("""
            helm install kvstore $chart -n kvstore --values values.yaml --set image.tag=missing,image.pullPolicy=Never &> /dev/null < /dev/null &
            echo $! > helm.pid
            """);
        await _node.UntilAsync("kubectl -n kvstore get pod kvstore-0 | grep ErrImageNeverPull");
        await ShellAsync("kill -KILL $(cat helm.pid)");
        await RefusedAsync(_blocks["install"], "another operation");
        await ShellAsync("helm -n kvstore uninstall kvstore");
    }

    private async Task FirstReleaseAsync()
    {
        var secrets = await ShellAsync(Secrets);
        (await ShellAsync("shop put /shop/a 1; shop get /config/a; shop --user root:$(password root) get greeting")).Should().Be("OK\ngreeting\nhello\n");
        await RefusedAsync("shop put /config/a 1", "permission denied");
        await ShellAsync("""
            export KVCTL_DIAL_TIMEOUT=2s KVCTL_COMMAND_TIMEOUT=2s
            n=0; touch acknowledged writing
            while [ -e writing ]; do ! outside client put /load/$((++n)) "" || echo /load/$n >> acknowledged; sleep 0.5; done &> /dev/null < /dev/null &
            """);

        await WrongUpgradesAsync();
        await InterruptedUpgradeAsync();
        await UpgradeAsync();
        await LostVolumeAsync();
        await InstallAgainAsync();
        await ScaleAsync();

        var acknowledged = await ShellAsync("rm writing; cat acknowledged");
        (await ShellAsync("kv get --prefix --keys-only /load/")).Split('\n').Should().Contain(acknowledged.Split('\n', StringSplitOptions.RemoveEmptyEntries));
        (await ShellAsync(Secrets)).Should().Be(secrets);

        await BlockAsync("remove");
        await _node.UntilAsync("""[ -z "$(kubectl get all,persistentvolumeclaim,secret,configmap -l app.kubernetes.io/name=kvstore -o name 2>&1)" ]""");
    }

    private async Task WrongUpgradesAsync()
    {
        var pods = await ShellAsync(Pods);
        await RefusedAsync("upgrade --set size=5", "the cluster has 3 members");
        await RefusedAsync("upgrade --set storage.size=30Gi", "the volumes are 20Gi");
        await RefusedAsync("upgrade --set tls.source=cert-manager,tls.issuer.name=other", "another CA would lock all clients out");
        await RefusedAsync("upgrade --set settings.ETCD_QUOTA_BACKEND_BYTES=lots", "a member would not start");
        await RefusedAsync("upgrade --set settings.ETCD_QUOTA=1", "unrecognized environment variable ETCD_QUOTA");
        await RefusedAsync("upgrade --set tls.source=secret,tls.serverSecret=missing,tls.clientSecret=kvstore-client", "create the Secrets");
        await RefusedAsync("upgrade --set tls.source=secret,tls.serverSecret=kvstore-client,tls.clientSecret=kvstore-client", "other members would refuse");
        (await ShellAsync(Pods)).Should().Be(pods);
    }

    /// <summary>No node has room for the new pod. Helm is killed while it waits.</summary>
    private async Task InterruptedUpgradeAsync()
    {
        var untouched = (await ShellAsync(Pods)).Split(' ')[..2];
        await ShellAsync("""
            helm upgrade kvstore $chart --values values.yaml --set resources.requests.cpu=1000 --wait &> /dev/null < /dev/null &
            echo $! > helm.pid
            """);
        await _node.UntilAsync("kubectl get pod kvstore-2 | grep Pending");
        await ShellAsync("kill -KILL $(cat helm.pid); shop put /shop/b 1");
        await RefusedAsync("upgrade", "another operation");
        await BlockAsync("rollback", Deployed);
        await ShouldServeAsync(members: 3);
        (await ShellAsync(Pods)).Split(' ').Should().StartWith(untouched);
    }

    /// <summary>The settings restart the members. Kubernetes, a shell or kvctl would change the odd texts, if one of them read them.</summary>
    private async Task UpgradeAsync()
    {
        await ShellAsync("""
            cat > values.yaml <<'YAML'
            auth: {enabled: true, users: {shop: {"- $(KVCTL_KEY) * $$'": readwrite}, guest: {}}}
            settings: {ETCD_QUOTA_BACKEND_BYTES: 8589934592, ETCD_HOST_WHITELIST: "$(NAMESPACE)$$"}
            resources: {limits: {memory: 512Mi}}
            YAML
            kubectl patch secret kvstore-passwords --patch 'stringData: {shop: "$(a):\\*"}'
            """);
        await BlockAsync("upgrade");
        await ShellAsync("""shop --user 'shop:$(a):\*' put -- '- $(KVCTL_KEY) * $$'"'a" 1; secret kvstore-user-shop tls.crt | cmp - user-shop/tls.crt""");
        await RefusedAsync("shop get /shop/a", "permission denied");
        (await ShellAsync("kv user list; kubectl exec kvstore-0 -- sh -c 'echo $ETCD_HOST_WHITELIST'")).Should().Be("guest\nroot\nshop\n$(NAMESPACE)$$\n");
        (await ShellAsync("curl -fsS http://kvstore-0.kvstore-peers.kvstore.svc.cluster.local:2381/metrics | awk '/^(kvstore_memory_budget|etcd_server_quota_backend)_bytes/ { print $2 / 2^20 }'"))
            .Split('\n', StringSplitOptions.RemoveEmptyEntries).Should().BeEquivalentTo("512", "8192");
    }

    private async Task LostVolumeAsync()
    {
        await ShellAsync("kubectl delete pod/kvstore-1 persistentvolumeclaim/data-kvstore-1");
        await _node.UntilAsync("kubectl logs kvstore-1 | grep 'its data is gone'");
        await RefusedAsync("upgrade --set podAnnotations.a=b", "kvstore-1.kvstore-peers.kvstore.svc:2379 is down");
        await ShellAsync("bash kvstore/members.sh rejoin kvstore-1");
        await ShouldServeAsync(members: 3);
    }

    private async Task InstallAgainAsync()
    {
        await ShellAsync("helm uninstall kvstore --wait; kubectl wait --for delete --timeout 5m pod/kvstore-{0,1,2}; sed -i 's/, guest: {}//' values.yaml");
        await RefusedAsync("upgrade --install --set size=1", "the cluster has 3 members");
        await BlockAsync("install");
        (await ShellAsync("kv user list; kv role list | grep -c helm")).Should().Be("root\nshop\n1\n");
    }

    private async Task ScaleAsync()
    {
        await RefusedAsync("COUNT=4\n" + _blocks["scale"], "/size");
        await BlockAsync("scale", "COUNT=5");
        await ShouldServeAsync(members: 5);
        await RefusedAsync("helm rollback kvstore 1", "the cluster has 5 members, but size is 3");
        await BlockAsync("rollback", Deployed);
        await BlockAsync("scale", "COUNT=3");
        await ShouldServeAsync(members: 3);
    }

    /// <summary>One member with given Secrets and an archive. Its first client certificate is no administrator's.</summary>
    private async Task SecondReleaseAsync()
    {
        var name = (await ShellAsync($"helm template {Second} $chart -s templates/statefulset.yaml | sed -n 's/^  name: //p'")).Trim();
        var (install, kv) = ($"helm upgrade --install {Second} $chart -f second.yaml", $"kubectl exec {name}-0 -- kvctl --command-timeout 40s");
        var render = $"""
            helm template {Second} $chart -s templates/certificates.yaml -s templates/passwords.yaml --set auth.enabled=true,auth.users.nobody.x=read |
              sed 's/name: {name}-/name: given-/; /labels:/d' | kubectl apply -f - 2>&1
            """;
        await ShellAsync(render);
        (await ShellAsync(render + " | grep -c 'data: Forbidden: field is immutable' || true")).Should().Be("5\n", "a second rendering must replace no Secret");
        await ShellAsync("""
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
            """);
        await RefusedAsync($"{install} --set tls.clientSecret=given-user-nobody", "give it the common name root");
        await ShellAsync($"{install} --wait; {kv} put second 1");
        (await ShellAsync($"{kv} auth status; {kv} get greeting")).Should().MatchRegex(@"^Authentication Status: true\nAuthRevision: \d+\n$");
        await RefusedAsync($"{install} --set tls.source=own,tls.serverSecret=,tls.clientSecret=", "a new CA would lock all clients out");
        await _node.UntilAsync($"{kv} archive log file:///archive --archive-key-file /keys/archive.key | grep second");

        // A single member has no peer that would know of its lost data.
        await ShellAsync($"{kv} snapshot save /tmp/backup.db; kubectl exec {name}-0 -- cat /tmp/backup.db > backup.db");
        await ShellAsync($"kubectl delete pod/{name}-0 persistentvolumeclaim/data-{name}-0");
        await _node.UntilAsync($"kubectl logs {name}-0 | grep 'cannot fetch cluster info'");
        await ShellAsync($"STATEFULSET={name} bash kvstore/members.sh restore backup.db");
        (await ShellAsync($"{kv} get second")).Should().Be("second\n1\n");

        await ShellAsync($"helm uninstall {Second} --wait; kubectl delete persistentvolumeclaim/data-{name}-0");
        await RefusedAsync(install, "its volumes are gone");
    }

    /// <summary>Also waits for a further write of the load, so that each procedure has writes before and after it.</summary>
    private async Task ShouldServeAsync(int members)
    {
        await ShellAsync("kubectl rollout status statefulset/kvstore");
        (await ShellAsync($"for n in $(seq 0 {members - 1}); do kubectl exec kvstore-$n -- kvctl get /shop/a --command-timeout 40s --print-value-only; done"))
            .Should().Be(string.Concat(Enumerable.Repeat("1\n", members)));
        (await ShellAsync("kv member list | grep -c ', started, .*, false$'")).Should().Be($"{members}\n");
        await _node.UntilAsync("now=$(wc -l < acknowledged); [ $now -gt ${before:=$now} ]");
    }

    private async Task RefusedAsync(string commands, string reason)
    {
        var result = await _node.AttemptAsync(Functions + commands);
        (result.Output + result.Errors).Should().Contain(reason, commands);
        result.ExitCode.Should().NotBe(0);
    }

    private Task<string> BlockAsync(string name, string variables = "")
    {
        _blocksRun.Add(name);
        return ShellAsync($"{variables}\n{_blocks[name]}");
    }

    private Task<string> ShellAsync(string commands) => _node.ShellAsync(Functions + commands);
}
