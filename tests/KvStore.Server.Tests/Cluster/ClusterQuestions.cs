using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Queries for tests: the value of a key, the members, and whether all members have the same data.
/// </summary>
internal static class ClusterQuestions
{
    private static readonly CallOptions _patient = new() { Timeout = Timeouts.Longer };

    public static Task<PutResponse> PutAsync(
        this GrpcChannel channel,
        string key,
        string value,
        TimeSpan? limit = null
    ) =>
        channel.UnaryAsync(
            GrpcPaths.Put,
            new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) },
            PutResponse.Parser,
            limit is { } time ? new CallOptions { Timeout = time } : _patient
        );

    public static Task<RangeResponse> GetAsync(this GrpcChannel channel, string key, TimeSpan? limit = null) =>
        channel.UnaryAsync(
            GrpcPaths.Range,
            new RangeRequest { Key = ByteString.CopyFromUtf8(key) },
            RangeResponse.Parser,
            limit is { } time ? new CallOptions { Timeout = time } : _patient
        );

    public static Task<MemberListResponse> MembersAsync(this GrpcChannel channel) =>
        channel.UnaryAsync(
            GrpcPaths.MemberList,
            new MemberListRequest { Linearizable = true },
            MemberListResponse.Parser,
            _patient
        );

    /// <summary>
    /// Asserts that every member has each acknowledged put at its revision, and that all members have the same hash.
    /// </summary>
    public static async Task AssertHoldsAsync(
        this ProcessCluster cluster,
        IReadOnlyDictionary<string, long> acknowledged
    )
    {
        acknowledged.Count.Should().BeGreaterThan(500, $"the load ran, but for {acknowledged.Count} puts only");
        var hashes = new HashSet<(uint Hash, long Revision)>();
        long revision = 0;
        foreach (var member in cluster.Members)
        {
            using var channel = cluster.Connect(member);
            // Begin with a linearizable read, which returns only after this member has applied every acknowledged
            // write.
            var request = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8("writer/"),
                RangeEnd = ByteString.CopyFromUtf8("writer0"),
            };
            var answer = await channel.UnaryAsync(GrpcPaths.Range, request, RangeResponse.Parser, _patient);
            var stored = answer.Kvs.ToDictionary(
                kv => kv.Key.ToStringUtf8(),
                kv => kv.ModRevision,
                StringComparer.Ordinal
            );
            foreach (var (key, at) in acknowledged)
            {
                if (stored.GetValueOrDefault(key) != at)
                    Assert.Fail(
                        $"{member.Name}: {key} was acknowledged at {at} and is at {stored.GetValueOrDefault(key)}"
                    );
            }

            revision = revision == 0 ? answer.Header.Revision : revision;
            var hash = await channel.UnaryAsync(
                GrpcPaths.HashKv,
                new HashKVRequest { Revision = revision },
                HashKVResponse.Parser,
                _patient
            );
            hashes.Add((hash.Hash, hash.HashRevision));
        }

        hashes.Should().ContainSingle();
    }

    /// <summary>Waits for a line of the member's log.</summary>
    public static Task UntilLoggedAsync(this ServerProcess member, string text) =>
        Until.TrueAsync(
            () => member.Process.Errors.Contains(text, StringComparison.Ordinal),
            Timeouts.Longer,
            interval: TimeSpan.FromMilliseconds(20),
            details: () => $"'{text}' is not in the log of {member.Name}:\n{member.Process.Errors}"
        );
}
