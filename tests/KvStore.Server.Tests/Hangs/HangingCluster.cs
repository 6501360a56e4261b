using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A <see cref="ProcessCluster"/> whose disks a test can make hang. Its gRPC channels never retry a call.
/// </summary>
internal sealed class HangingCluster : IDisposable
{
    private static readonly CallOptions _patient = new() { Timeout = Timeouts.Usual };

    private readonly ProcessCluster _cluster;
    private readonly List<HangingMember> _members = [];

    private HangingCluster(ProcessCluster cluster)
    {
        _cluster = cluster;
        foreach (var member in cluster.Members)
        {
            var channel = new GrpcChannel(cluster.Url(member), new GrpcChannelOptions { RepeatsMax = 0 });
            _members.Add(new HangingMember(member, cluster.DiskOf(member), channel));
        }
    }

    public IReadOnlyList<HangingMember> Members => _members;

    public static async Task<HangingCluster> StartAsync(int members) =>
        new(await ProcessCluster.StartAsync(new() { Members = members, HasHangingDisks = true }));

    /// <summary>Waits until all members name the same leader and report no error.</summary>
    public async Task<(HangingMember Leader, ulong Term)> UntilSoundAsync()
    {
        var all = await Until.ResultAsync(
            AskAllAsync,
            AreSound,
            Timeouts.Usual,
            interval: TimeSpan.FromMilliseconds(50)
        );
        return (
            _members[Array.FindIndex(all, static status => status.Header.MemberId == status.Leader)],
            all[0].RaftTerm
        );

        async Task<StatusResponse[]> AskAllAsync() =>
            await Task.WhenAll(
                _members.Select(static member =>
                    member.Channel.UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, _patient)
                )
            );

        static bool AreSound(StatusResponse[] statuses) =>
            statuses.All(status =>
                status.Errors.Count == 0
                && (status.Leader, status.RaftTerm) == (statuses[0].Leader, statuses[0].RaftTerm)
            );
    }

    /// <summary>Checks that all members have the same history, and returns the revision that was compared.</summary>
    public async Task<long> AssertAgreeAsync()
    {
        var revisions = await Task.WhenAll(_members.Select(static member => member.Channel.GetAsync("absent")));
        var request = new HashKVRequest { Revision = revisions.Min(static answer => answer.Header.Revision) };
        var hashes = await Task.WhenAll(
            _members.Select(member =>
                member.Channel.UnaryAsync(GrpcPaths.HashKv, request, HashKVResponse.Parser, _patient)
            )
        );
        hashes.Select(static hash => (hash.Hash, hash.CompactRevision)).Distinct().Should().ContainSingle();
        return request.Revision;
    }

    public void Dispose()
    {
        _members.ForEach(static member => member.Channel.Dispose());
        _cluster.Dispose();
    }
}

internal sealed record HangingMember(ServerProcess Server, HangingDisk Disk, GrpcChannel Channel)
{
    public string Name => Server.Name;
}
