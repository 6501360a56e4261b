using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>Compares what the members of a cluster report.</summary>
internal static class ClusterAgreement
{
    private static readonly CallOptions _patient = new() { Timeout = Timeouts.Usual };

    /// <summary>Waits until all members name the same leader and report no error.</summary>
    public static async Task<(ServerProcess Leader, ulong Term)> UntilSoundAsync(this ProcessCluster cluster)
    {
        var all = await Until.ResultAsync(
            AskAllAsync,
            AreSound,
            Timeouts.Usual,
            interval: TimeSpan.FromMilliseconds(50)
        );
        return (
            cluster.Members[Array.FindIndex(all, static status => status.Header.MemberId == status.Leader)],
            all[0].RaftTerm
        );

        async Task<StatusResponse[]> AskAllAsync() =>
            await Task.WhenAll(
                cluster.Members.Select(member =>
                    cluster
                        .ChannelOf(member)
                        .UnaryAsync(GrpcPaths.Status, new StatusRequest(), StatusResponse.Parser, _patient)
                )
            );

        static bool AreSound(StatusResponse[] statuses) =>
            statuses.All(status =>
                status.Errors.Count == 0
                && (status.Leader, status.RaftTerm) == (statuses[0].Leader, statuses[0].RaftTerm)
            );
    }

    /// <summary>Checks that all members have the same history, and returns the revision that was compared.</summary>
    public static async Task<long> AssertAgreeAsync(this ProcessCluster cluster)
    {
        var revisions = await Task.WhenAll(
            cluster.Members.Select(member => cluster.ChannelOf(member).GetAsync("absent"))
        );
        var request = new HashKVRequest { Revision = revisions.Min(static answer => answer.Header.Revision) };
        var hashes = await Task.WhenAll(
            cluster.Members.Select(member =>
                cluster.ChannelOf(member).UnaryAsync(GrpcPaths.HashKv, request, HashKVResponse.Parser, _patient)
            )
        );
        hashes.Select(static hash => (hash.Hash, hash.CompactRevision)).Distinct().Should().ContainSingle();
        return request.Revision;
    }
}
