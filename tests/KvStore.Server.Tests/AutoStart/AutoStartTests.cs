using System.Net;
using System.Text.Json;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;
using KvStore.Protocol.Starts;
using KvStore.Testing;
using KvStore.Wal;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class AutoStartTests
{
    private const string Replaces = "replaces its old member";

    [Fact]
    public async Task EmptyMember_ThatMayNotFound_IsAliveButNotReady_AndEndsOnSigterm()
    {
        using var cluster = await AutoCluster.MakeAsync(members: 1, founders: 1);
        cluster.Start(0);
        await cluster[0].UntilLoggedAsync("no majority");

        cluster[0].Process.Errors.Should().ContainAll("member recover", "restore a backup", "--allow-founding");
        (await cluster.ProbeAsync(0, "/livez")).Status.Should().Be(HttpStatusCode.OK);
        var ready = await cluster.ProbeAsync(0, "/readyz");
        ready.Status.Should().Be(HttpStatusCode.ServiceUnavailable);
        ready.Text.Should().Contain("no majority");
        var health = await cluster.ProbeAsync(0, "/health");
        health.Status.Should().Be(HttpStatusCode.ServiceUnavailable);
        using var json = JsonDocument.Parse(health.Text);
        json.RootElement.GetProperty("reason").GetString().Should().Be(ready.Text.TrimEnd());

        await cluster[0].TerminateAsync();
        cluster[0].Process.ExitCode.Should().Be(0);
        cluster.HasLog(0).Should().BeFalse();
    }

    /// <summary>
    /// The cluster's first member loses its data. Its --initial-cluster lists no peer that it could ask, and
    /// --allow-founding permits it to bootstrap a new cluster. It must remember that it has seen the old cluster.
    /// </summary>
    [Fact]
    public async Task WipedFounder_ThatHasSeenItsCluster_DoesNotFoundAfterARestart()
    {
        using var cluster = await AutoCluster.MakeAsync(members: 2, founders: 1);
        cluster.Start(0, "--allow-founding");
        cluster.Start(1);
        await cluster[0].UntilReadyAsync();
        var join = new JoinRequest { PeerUrls = { cluster.PeerUrl(1) } };
        await cluster.CallAsync(0, GrpcPaths.MembershipJoin, join, JoinResponse.Parser);
        await cluster[1].UntilReadyAsync();
        await cluster.WipeAsync(0);
        cluster.Start(0);
        await Until.TrueAsync(() => File.Exists(Path.Combine(cluster.DataOf(0), "fence")));
        await cluster.KillAsync(1);
        await cluster.KillAsync(0);

        cluster.Start(0, "--allow-founding");

        await cluster[0].UntilLoggedAsync("kvctl member trust");
        cluster.HasLog(0).Should().BeFalse();
    }

    /// <summary>
    /// An empty write-ahead log simulates a member that was killed while joining. --initial-cluster lists only this
    /// member, so it could wrongly bootstrap a single-member cluster in that log.
    /// </summary>
    [Fact]
    public async Task JoiningMember_KilledBeforeItsFirstEntry_DoesNotWriteFoundingEntries()
    {
        using var cluster = await AutoCluster.MakeAsync(members: 1, founders: 1);
        var directory = Directory.CreateDirectory(Path.Combine(cluster.DataOf(0), "member", "wal")).FullName;
        WalRecovery OpenLog(WalOptions options)
        {
            using var log = WriteAheadLog.Open(new OsFileSystem(), directory, options, NoTrace.Instance, out var found);
            return found;
        }

        OpenLog(new WalOptions { Identity = new WalIdentity(new ClusterId(7), new MemberId(8)) });
        cluster.Start(0);
        await cluster[0].UntilLoggedAsync("opened the member");
        await cluster[0].TerminateAsync();

        OpenLog(new WalOptions()).Entries.Should().BeEmpty();
    }

    /// <summary>
    /// These checks share one cluster, because it takes long to build. The cluster grows from one founder to three
    /// voters and a read replica, and all members keep the --initial-cluster that lists only the founder.
    /// </summary>
    [Fact]
    public async Task GrownCluster_WithAuthentication_ReplacesWipedMembersInTheirRoles_AndRefusesOldDirectories()
    {
        using var cluster = await AutoCluster.MakeAsync(members: 4, founders: 1);
        await GrowAsync(cluster);
        await EnableAuthenticationAsync(cluster);
        var before = await MembersAsync(cluster);

        await cluster.WipeAsync(3);
        await AssertStrangersAreRefusedAsync(cluster, before["m4"]);
        cluster.Start(3);
        await cluster[3].UntilReadyAsync();
        var replica = (await MembersAsync(cluster))["m4"];
        replica.ID.Should().NotBe(before["m4"].ID);
        replica.IsReadReplica.Should().BeTrue();

        // Wipe the first member, whose --initial-cluster lists no peers. It learns that its cluster exists only when
        // the other members connect to it.
        var oldDirectory = await cluster.WipeAsync(0);
        cluster.Start(0);
        await cluster[0].UntilLoggedAsync(Replaces);
        await cluster.UntilAsync("the founder votes again", () => cluster.HasVotersAsync(0, 3));
        var after = await MembersAsync(cluster);
        after.Keys.Should().BeEquivalentTo(before.Keys);
        after["m1"].ID.Should().NotBe(before["m1"].ID);
        var audit = () => File.ReadAllText(AuditLogOf(cluster, 1)) + File.ReadAllText(AuditLogOf(cluster, 2));
        var target = $"\"target_member\":\"{new MemberId(before["m1"].ID)}\"";
        await Until.TrueAsync(() => audit().Contains(target, StringComparison.Ordinal), details: audit);

        await cluster.WipeAsync(0);
        Directory.Move(oldDirectory, cluster.DataOf(0));
        cluster.Start(0);
        await cluster[0].UntilLoggedAsync("permanently removed");
        await cluster[0].Process.WaitForExitAsync(TimeSpan.FromMinutes(2));
        cluster[0].Process.Errors.Should().NotContain("ready to serve client requests");
        cluster.HasLog(0).Should().BeTrue();
    }

    private static string AuditLogOf(AutoCluster cluster, int member) => cluster.DataOf(member) + "-audit.log";

    private static async Task GrowAsync(AutoCluster cluster)
    {
        cluster.Start(0, "--allow-founding");
        for (var member = 1; member <= 3; member++)
            cluster.Start(member, $"--audit-log={AuditLogOf(cluster, member)}");
        await cluster[0].UntilReadyAsync();
        await cluster[1].UntilLoggedAsync("the cluster has no member with the peer URLs");
        for (var member = 1; member <= 2; member++)
        {
            var join = new JoinRequest { PeerUrls = { cluster.PeerUrl(member) } };
            await cluster.CallAsync(0, GrpcPaths.MembershipJoin, join, JoinResponse.Parser);
            await cluster.UntilAsync("the added member votes", () => cluster.HasVotersAsync(member, member + 1));
        }

        var replica = new SetReplicaRequest { PeerUrls = { cluster.PeerUrl(3) }, IsReadReplica = true };
        await cluster.CallAsync(0, GrpcPaths.MembershipSetReplica, replica, JoinResponse.Parser);
        await cluster[3].UntilReadyAsync();
        cluster.Logs.Should().NotContain(Replaces);
    }

    /// <summary>
    /// Adds users for root and for the test's certificate ("client"). No user matches a member's certificate.
    /// </summary>
    private static async Task EnableAuthenticationAsync(AutoCluster cluster)
    {
        async Task CallAsync<T>(string method, T request)
            where T : IMessage<T>
        {
            try
            {
                await cluster.CallAsync(0, GrpcPaths.AuthService + method, request, AuthEnableResponse.Parser);
            }
            catch (Grpc.GrpcException repeated)
                when (repeated.Message.Contains("already exists", StringComparison.Ordinal))
            {
                // An earlier attempt succeeded, but its answer was lost.
            }
        }

        await CallAsync("RoleAdd", new AuthRoleAddRequest { Name = "root" });
        foreach (var user in (string[])["root", "client"])
        {
            await CallAsync(
                "UserAdd",
                new AuthUserAddRequest
                {
                    Name = user,
                    Options = new() { NoPassword = true },
                }
            );
            await CallAsync("UserGrantRole", new AuthUserGrantRoleRequest { User = user, Role = "root" });
        }

        await CallAsync("AuthEnable", new AuthEnableRequest());
    }

    private static async Task AssertStrangersAreRefusedAsync(AutoCluster cluster, Member silent)
    {
        var members = await MembersAsync(cluster);
        Task UntilRefusedAsync(string reason, string certificate, Member victim, string name)
        {
            var request = new ReplaceRequest
            {
                Name = name,
                PeerUrls = { victim.PeerURLs },
                OldMember = victim.ID,
            };
            Task AskAsync(int voter) =>
                PeerNetwork.AskAsync(
                    [cluster.PeerUrl(voter)],
                    ReplacementCall.Method,
                    request.ToByteArray(),
                    cluster.Certificate(certificate),
                    ReplacementCall.Timeout,
                    TestContext.Current.CancellationToken
                );

            return cluster.UntilAsync($"the leader says: {reason}", async () =>
            {
                var voters = Enumerable.Range(0, 3);
                var calls = voters.Select(voter =>
                    Awaiting(() => AskAsync(voter)).Should().ThrowAsync<GrpcException>()
                );
                var errors = await Task.WhenAll(calls);
                return errors.Any(error => error.Which.Message.Contains(reason, StringComparison.Ordinal));
            });
        }

        await UntilRefusedAsync("certificate is not valid for the host", certificate: "client", silent, silent.Name);
        await UntilRefusedAsync("has another ID or name", certificate: "m1", silent, name: "other");
        (await MembersAsync(cluster)).Should().BeEquivalentTo(members);
    }

    private static async Task<Dictionary<string, Member>> MembersAsync(AutoCluster cluster)
    {
        var request = new MemberListRequest { Linearizable = true };
        var list = await cluster.CallAsync(1, GrpcPaths.MemberList, request, MemberListResponse.Parser);
        return list.Members.ToDictionary(static member => member.Name);
    }
}
