using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests kvctl with two endpoints, of which one has no leader. kvctl tries a random endpoint first, so each command
/// runs eight times.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LeaderlessEndpointTests(OneMember sound)
{
    private const int Runs = 8;

    [Fact]
    public async Task PutsWatchesAndMirrors_LeaveTheMemberWithoutALeader()
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = 2 });
        var leaderless = cluster.Members[0];
        var lost = cluster.Members[1];
        await lost.KillAsync();
        await Until.TrueAsync(() => RefusesCallsAsync(leaderless));

        using var client = Consultation.ClientOf(sound.Server);
        using var stopping = new CancellationTokenSource();
        var name = Guid.NewGuid().ToString("N");
        var revision = (await client.Kv.PutAsync($"{name}/source/key", "value")).Revision.Value;
        var since = FormattableString.Invariant($"--rev={revision}");
        string[] both = CtlWords.At($"{leaderless.Endpoint},{sound.Endpoint}");
        List<Task<ExitCode>> following = [];
        void Follow(CtlRun run, params string[] words) =>
            following.Add(Ctl.Program.RunAsync([.. both, .. words], run.Environment, stopping.Token));

        try
        {
            for (var i = 0; i < Runs; i++)
            {
                var put = new CtlRun();
                (await put.RunAsync([.. both, "put", $"{name}/put", "value"])).Should().Be(0, put.Errors);

                var watch = new CtlRun();
                Follow(watch, "watch", $"{name}/source/key", since);
                await Until.TrueAsync(
                    () => watch.OutputWriter.GetStringBuilder().Length > 0,
                    what: "the watch shows the key"
                );

                var copy = FormattableString.Invariant($"{name}/copy-{i}/");
                string[] prefixes = ["--prefix", $"{name}/source/", "--dest-prefix", copy];
                Follow(new CtlRun(), ["make-mirror", sound.Endpoint, since, .. prefixes]);
                await Until.TrueAsync("the mirror copies the key", async () =>
                    await client.Kv.CountAsync(KeyRange.Prefix(copy)) == 1
                );
            }
        }
        finally
        {
            await stopping.CancelAsync();
            await Task.WhenAll(following);
        }
    }

    /// <summary>
    /// Returns true once the member refuses calls that require a leader. Just after losing its leader it still accepts
    /// them, because it expects an election.
    /// </summary>
    private static async Task<bool> RefusesCallsAsync(ServerProcess member)
    {
        using var channel = new GrpcChannel("http://" + member.Endpoint, new GrpcChannelOptions());
        var read = new RangeRequest { Key = ByteString.CopyFromUtf8("key"), Serializable = true };
        var call = new CallOptions { Headers = new Metadata { { "hasleader", "true" } } };
        try
        {
            await channel.UnaryAsync(GrpcPaths.Range, read, RangeResponse.Parser, call, CancellationToken.None);
            return false;
        }
        catch (GrpcException failure)
        {
            return failure.Status.Message == "etcdserver: no leader";
        }
    }
}
