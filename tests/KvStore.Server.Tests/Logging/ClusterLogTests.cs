using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Each member logs what happens to the cluster, not only the member that was asked.</summary>
public sealed class ClusterLogTests
{
    [Fact]
    public async Task Members_Alarms_Authentication_AndALostQuorum_AreInTheLogs()
    {
        using var folder = new TestFolder();
        var both = ServerProcess.Cluster(Checkout.Server, folder.Path, 2, "http", static _ => ["--strict-reconfig-check=false"]);
        using var first = both[0].With("--initial-cluster", $"m1=http://127.0.0.1:{both[0].PeerPort}");
        using var second = both[1].With("--initial-cluster-state", "existing");
        var url = $"http://127.0.0.1:{second.PeerPort}";
        first.Start();
        await first.UntilReadyAsync();
        using var client = new KvClient(new KvClientOptions { Endpoints = [first.Endpoint], User = "root", Password = "secret", ConnectTimeout = TimeSpan.FromMinutes(1) });
        var id = (await client.Cluster.AddAsync(new MemberAddRequest { PeerURLs = { url }, IsLearner = true })).Member.ID;
        await first.UntilLoggedAsync($"\"added-peer-id\":\"{id:x}\"");
        (await LineAsync(first, "added member", url)).Should().ContainAll($"\"added-peer-peer-urls\":[\"{url}\"]", "\"added-peer-is-learner\":true");
        second.Start();
        await second.UntilReadyAsync();

        await client.Auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "secret" });
        await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await client.Auth.EnableAsync(new AuthEnableRequest());
        await client.Auth.DisableAsync(new AuthDisableRequest());
        await AlarmAsync(first, "ACTIVATE", id);
        await AlarmAsync(first, "DEACTIVATE", id);
        await RepeatAsync(() => client.Cluster.PromoteAsync(new MemberPromoteRequest { ID = id }));
        foreach (var member in new[] { first, second })
        {
            (await LineAsync(member, "promote member")).Should().ContainAll("\"name\":\"m2\"", url);
            (await LineAsync(member, "a member has started and published its name", "m2")).Should().Contain(url);
            (await LineAsync(member, "alarm raised")).Should().ContainAll("\"alarm\":\"NOSPACE\"", $"\"from\":\"{id:x}\"", "\"name\":\"m2\"", "the quota is full");
            (await LineAsync(member, "alarm disarmed")).Should().Contain("\"alarm\":\"NOSPACE\"");
            member.Process.Errors.Should().MatchRegex("(?s)\"enabled authentication\".*\"disabled authentication\"");
        }

        await RepeatAsync(() => AlarmAsync(first, "ACTIVATE", id));
        await second.KillAsync();
        await first.UntilLoggedAsync($"\"missing\":[\"m2={url}\"]");
        first.Process.Errors.Should().Contain("no quorum: this member cannot reach a majority");
        second.Start();
        await second.UntilReadyAsync();
        await second.UntilLoggedAsync("alarm raised");
        await RepeatAsync(() => client.Cluster.RemoveAsync(new MemberRemoveRequest { ID = id }));
        (await LineAsync(first, "removed member")).Should().ContainAll("\"name\":\"m2\"", $"\"removed-remote-peer-urls\":[\"{url}\"]");
    }

    /// <summary>Waits for the line, which must be there only once.</summary>
    private static async Task<string> LineAsync(ServerProcess member, string message, string detail = "")
    {
        await member.UntilLoggedAsync($"\"msg\":\"{message}\"");
        return member.Process.Errors.Split('\n').Should().ContainSingle(
            line => line.Contains($"\"msg\":\"{message}\"", StringComparison.Ordinal) && line.Contains(detail, StringComparison.Ordinal)).Which;
    }

    private static async Task AlarmAsync(ServerProcess member, string action, ulong id)
    {
        using var http = new HttpClient();
        using var body = new StringContent($$"""{"action":"{{action}}","alarm":"NOSPACE","memberID":"{{id}}"}""");
        using var answer = await http.PostAsync(new Uri($"http://{member.Endpoint}/v3/maintenance/alarm"), body);
        answer.EnsureSuccessStatusCode();
    }

    /// <summary>A learner may not have caught up yet, and two voters on a busy machine may lose their leader for a moment.</summary>
    private static async Task RepeatAsync(Func<Task> change)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (true)
        {
            try
            {
                await change();
                return;
            }
            catch (GrpcException done) when (done.Status.Message is "etcdserver: member not found" or "etcdserver: can only promote a learner member")
            {
                // An earlier attempt was applied, but not answered.
                return;
            }
            catch (Exception failed) when (failed is GrpcException or HttpRequestException && !limit.IsCancellationRequested)
            {
                await poll.WaitForNextTickAsync();
            }
        }
    }
}
