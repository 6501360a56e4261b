using System.Globalization;
using KvStore.Testing;
using static KvStore.Server.Tests.SiteRoom;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests the procedures of docs/operate/sites.md on real members in network namespaces. `./build.sh soak sites` also
/// tests a flapping link between sites, and a Kubernetes API server.
/// </summary>
[Trait("Tier", "e2e")]
[Trait("Machine", "quiet")]
public sealed class SiteTests(ITestOutputHelper output)
{
    private const string TransferLine = "leadership transfer starting";

    private static readonly int[] _fiveVoters = [11, 12, 21, 22, 31],
        Voters = [11, 12, 13],
        Replicas = [21, 22, 23];

    private static readonly string _kubectl =
        $"{Checkout.Root}/.cache/kubernetes/bin/kubectl --cache-dir=cache --kubeconfig=/dev/null --server=https://{AddressOf(22)}:6443 "
        + "--certificate-authority=cluster/ca.crt --client-certificate=cluster/client.crt --client-key=cluster/client.key --request-timeout=10s";

    private static readonly string? _flapMinutes = Environment.GetEnvironmentVariable("KVSTORE_FLAP_MINUTES");

    private static readonly bool _hasKubernetes = Environment.GetEnvironmentVariable("KVSTORE_KUBERNETES") == "1";

    [Fact]
    public async Task VotersAtThreeSites_SurviveTheLossOfEach_AndTheLeaderReturns()
    {
        using var room = await FoundFiveAsync();
        (
            await room.BlockAsync(
                11,
                "site-check",
                "KVCTL_COMMAND_TIMEOUT=10s; kvctl() { [ $1 != doctor ] || set -- doctor --ignore PeersSlow,LogSyncSlow,DiskLow; command kvctl \"$@\"; }"
            )
        )
            .Should()
            .MatchRegex(@"site1 . +2 .")
            .And.MatchRegex(@"site3 . +0 .")
            .And.Contain("No problems found");

        foreach (var site in new[] { 3, 2, 1 })
        {
            var clients = _fiveVoters
                .Where(member => member / 10 != site)
                .GroupBy(static member => member / 10)
                .Select(members => new SiteClient(
                    room,
                    members.First(),
                    EndpointsOf(members),
                    $"cut{site}at{members.Key}"
                ))
                .ToList();
            await Task.WhenAll(clients.Select(static client => client.UntilWritingAsync()));
            await room.CutAsync(site);
            // Keep the site cut off for longer than the leases' TTL of ten seconds.
            await Task.Delay(TimeSpan.FromSeconds(12));
            var pause = (await Task.WhenAll(clients.Select(static client => client.FinishAsync()))).Max();
            output.WriteLine($"without site {site}, writes paused for {pause.TotalSeconds:0.0} s");
            pause.Should().BeLessThan(TimeSpan.FromSeconds(3));
            await room.CutAsync(0);
            await room.UntilAsync(11, "kvctl endpoint health 2>&1");
        }

        await UntilLedAtAsync(room, 11, 12);
    }

    /// <summary>
    /// The site with the highest leader priority is cut off repeatedly. Each time, its link then stays up long enough
    /// for the leadership to move back there.
    /// </summary>
    [Fact]
    public async Task LinkOfThePreferredSite_ThatFlaps_CausesAtMostTwoVoluntaryChanges()
    {
        Assert.SkipWhen(_flapMinutes is null, "set KVSTORE_FLAP_MINUTES");
        using var room = await FoundFiveAsync();
        int Transfers() =>
            room.Members.Values.Sum(static member => member.Process.Errors.Split(TransferLine).Length - 1);
        var before = Transfers();
        var client = new SiteClient(room, 21, EndpointsOf(21, 22), "flap");
        await client.UntilWritingAsync();
        for (var round = 0; round < 3 * int.Parse(_flapMinutes!, CultureInfo.InvariantCulture); round++)
        {
            await room.CutAsync(1);
            await Task.Delay(TimeSpan.FromSeconds(4));
            await room.CutAsync(0);
            await Task.Delay(TimeSpan.FromSeconds(16));
        }

        output.WriteLine(
            $"{Transfers() - before} voluntary changes; writes paused for {(await client.FinishAsync()).TotalSeconds:0.0} s at most"
        );
        (Transfers() - before).Should().BeInRange(1, 2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Replicas_ServeTheirSite_AndTakeOverWithoutALoss(bool withKubernetes)
    {
        Assert.SkipWhen(withKubernetes && !_hasKubernetes, "a longer test: set KVSTORE_KUBERNETES=1");
        using var room = await FoundWithReplicasAsync();
        var useVoters = $"export KVCTL_ENDPOINTS={EndpointsOf(Voters)}";
        // As in etcd, a promotion needs nine tenths of the log. A new cluster's log is so short that the few entries on
        // their way to the other site can be more than a tenth.
        await room.ShellAsync(11, $"{useVoters}; for n in $(seq 100); do kvctl put earlier $n; done");
        var client = new SiteClient(room, 21, EndpointsOf(Replicas), "move");
        var kubernetes = withKubernetes ? await StartKubernetesAsync(room) : null;
        await client.UntilWritingAsync();

        foreach (var replica in Replicas)
            await room.BlockAsync(11, "give-vote", $"{useVoters}; NEW=m{replica}");
        await room.BlockAsync(11, "move-leader", "NEW=m21");
        foreach (var voter in Voters)
            await room.ShellAsync(21, $"OLD=m{voter}\n{OperationsGuide.Block("remove-member")}");
        await room.CutAsync(1);

        await client.UntilWritingAsync();
        var pause = await client.FinishAsync();
        output.WriteLine($"writes paused for {pause.TotalSeconds:0.0} s");
        pause.Should().BeLessThan(TimeSpan.FromSeconds(3));
        if (kubernetes is not null)
            await ExpectKubernetesAsync(room, kubernetes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task MostAdvancedReplica_IsNamed_AndContinuesAfterADisaster(bool withKubernetes)
    {
        Assert.SkipWhen(withKubernetes && !_hasKubernetes, "a longer test: set KVSTORE_KUBERNETES=1");
        using var room = await FoundWithReplicasAsync();
        var kubernetes = withKubernetes ? await StartKubernetesAsync(room) : null;
        await Task.WhenAll(room.Members[21].KillAsync(), room.Members[23].KillAsync());
        await room.ShellAsync(11, $"export KVCTL_ENDPOINTS={EndpointsOf(22)}; kvctl put last 'only m22 has this'");
        await room.CutAsync(1);
        await Task.WhenAll(Voters.Select(voter => room.Members[voter].KillAsync()));
        _ = room.StartAsync(21);
        await room.UntilAsync(21, $"KVCTL_ENDPOINTS={EndpointsOf(21)} kvctl endpoint status");

        (await room.BlockAsync(21, "best-replica", "set +e; KVCTL_COMMAND_TIMEOUT=3s; trap 'exit 0' EXIT"))
            .Should()
            .Contain("m22 is the most advanced")
            .And.Contain("operate/sites.md#continue-there-after-a-disaster");
        await Task.WhenAll(room.Members[21].KillAsync(), room.Members[22].TerminateAsync());
        await room.OnMemberAsync(22, OperationsGuide.Block("quorum-lost"));
        await room.StartAsync(22);

        (
            await room.ShellAsync(
                22,
                $"export KVCTL_ENDPOINTS={EndpointsOf(22)}; kvctl get last --print-value-only; kvctl member list | cut -d, -f3,6-"
            )
        )
            .Should()
            .Be("only m22 has this\n m22, false\n");
        if (kubernetes is not null)
            await ExpectKubernetesAsync(room, kubernetes);
    }

    private static async Task<SiteRoom> FoundFiveAsync()
    {
        var room = new SiteRoom(millisecondsOneWay: 30, _fiveVoters);
        return await OrDisposeAsync(room, async () =>
        {
            await room.FoundAsync(_fiveVoters, static site => 3 - site);
            await UntilLedAtAsync(room, 11, 12);
        });
    }

    private static async Task<SiteRoom> FoundWithReplicasAsync()
    {
        var room = new SiteRoom(millisecondsOneWay: 50, [.. Voters, .. Replicas]);
        return await OrDisposeAsync(room, async () =>
        {
            await room.FoundAsync(Voters, static _ => 1);
            foreach (var replica in Replicas)
            {
                await room.BlockAsync(11, "add-replica", $"NEW=m{replica} ADDRESS={AddressOf(replica)}");
                await room.InstallAsync(replica, priority: 1);
                await room.StartAsync(replica);
            }
        });
    }

    private static async Task<SiteRoom> OrDisposeAsync(SiteRoom room, Func<Task> setUp)
    {
        try
        {
            await setUp();
            return room;
        }
        catch
        {
            room.Dispose();
            throw;
        }
    }

    private static Task UntilLedAtAsync(SiteRoom room, params int[] members) =>
        room.UntilAsync(
            members[0],
            $"KVCTL_ENDPOINTS={EndpointsOf(members)} kvctl endpoint status | cut -d, -f9 | grep true"
        );

    /// <summary>Starts a Kubernetes API server whose only endpoints are the read replicas.</summary>
    private static async Task<ChildProcess> StartKubernetesAsync(SiteRoom room)
    {
        var server = room.Keep(
            22,
            $"""
            cd cluster; exec {Checkout.Root}/.cache/kubernetes/bin/kube-apiserver --etcd-servers={EndpointsOf(
                Replicas
            )} --etcd-cafile=ca.crt \
              --etcd-certfile=client.crt --etcd-keyfile=client.key --advertise-address={AddressOf(
                22
            )} --endpoint-reconciler-type=none --anonymous-auth=false \
              --tls-cert-file=m22.crt --tls-private-key-file=m22.key --client-ca-file=ca.crt --service-account-key-file=m22.crt \
              --service-account-signing-key-file=m22.key --service-account-issuer=https://localhost --service-cluster-ip-range=192.168.0.0/24
            """
        );
        // An API server that loses its store before it has finished starting ends itself.
        await room.UntilAsync(22, $"{_kubectl} get --raw /readyz 2>&1");
        await room.ShellAsync(22, $"{_kubectl} create configmap before");
        return server;
    }

    /// <summary>
    /// resourceVersion=0 makes the API server answer from its cache, which only a working watch keeps up to date.
    /// </summary>
    private static async Task ExpectKubernetesAsync(SiteRoom room, ChildProcess server)
    {
        // A write that timed out may have happened.
        await room.UntilAsync(22, $"{_kubectl} create configmap after 2>&1 || {_kubectl} get configmap after 2>&1");
        await room.UntilAsync(
            22,
            $"{_kubectl} get --raw '/api/v1/namespaces/default/configmaps?resourceVersion=0' | grep '\"after\".*\"before\"'"
        );
        server.HasExited.Should().BeFalse(server.Errors);
    }
}
