using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// Tests small requests that take much memory to apply. Once in the log, such a request would crash every member.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class LargeEffectTests
{
    private const string TooLarge =
        "kvstore: this member has too little memory to write so much in one transaction: use smaller transactions";

    [Fact]
    public async Task TransactionThatRewritesLargeValues_IsRefused()
    {
        using var cluster = await StartAsync([64]);
        var channel = cluster.OpenChannel(0);
        var value = Noise(1_000_000);
        for (var key = 0; key < 24; key++)
            await PutAsync(channel, $"k{key}", value);
        var rewrite = Rewrite("k", keys: 24);

        foreach (
            var txn in new[]
            {
                rewrite,
                new TxnRequest { Success = { new RequestOp { RequestTxn = rewrite } } },
            }
        )
            (await Assert.ThrowsAsync<GrpcException>(() => TxnAsync(channel, txn)))
                .Status.Message.Should()
                .Be(TooLarge);

        (await TxnAsync(channel, Rewrite("k", keys: 1))).Header.Revision.Should().Be(26);
        for (var key = 0; key < 24; key++)
            await PutAsync(channel, $"k{key}", Bytes("small"));
        (await TxnAsync(channel, rewrite)).Header.Revision.Should().Be(51);
        cluster.AssertAllLive();
    }

    [Fact]
    public async Task LargeMember_RefusesWhatASmallOneCouldNotApply()
    {
        using var cluster = await StartAsync([2048, 64]);
        var large = cluster.OpenChannel(0);
        var value = Noise(1_000_000);
        for (var key = 0; key < 24; key++)
            await PutAsync(large, $"k{key}", value);

        (await Assert.ThrowsAsync<GrpcException>(() => TxnAsync(large, Rewrite("k", keys: 24))))
            .Status.Message.Should()
            .Be(TooLarge);

        cluster
            .Members[0]
            .Process.Errors.Should()
            .MatchRegex($"other members changed the limits.*[0-9a-f]+={64 * Mebi}");
        cluster.AssertAllLive();
    }

    [Fact]
    public async Task NestedTransactionsWithVeryManyPuts_AreRefused()
    {
        using var cluster = await StartAsync([64]);
        var channel = cluster.OpenChannel(0);

        (await Assert.ThrowsAsync<GrpcException>(() => TxnAsync(channel, ManyPuts(width: 42))))
            .Status.Message.Should()
            .Be(TooLarge);

        (await TxnAsync(channel, ManyPuts(width: 10))).Header.Revision.Should().Be(2);
        cluster.AssertAllLive();
    }

    /// <summary>
    /// With a memory budget of 272 MiB, a member reserves no memory for deleting all keys at once. So it must raise
    /// NOSPACE before one lease has more keys than it can delete. Revoking the lease also covers expiry, because both
    /// are applied alike.
    /// </summary>
    [Fact]
    public async Task KeysOfOneLease_RaiseTheAlarm_WhileTheLeaseCanStillEnd()
    {
        using var cluster = await StartAsync([272]);
        var channel = cluster.OpenChannel(0);
        var lease = await GrantAsync(channel, seconds: 600);
        var keys = 0;

        var refused = await Assert.ThrowsAsync<GrpcException>(async () =>
        {
            for (; keys < 12_000; keys += 100)
                await TxnAsync(channel, Attach(lease, keys, keyBytes: 2000));
        });

        refused.Status.Message.Should().Be(EtcdErrors.NoSpace.Text);
        keys.Should().BeGreaterThan(5_000);
        await CallAsync(
            channel,
            "Lease/LeaseRevoke",
            new LeaseRevokeRequest { ID = lease },
            LeaseRevokeResponse.Parser
        );
        (await RangeAsync(channel, All("leased/"))).Count.Should().Be(0);
        (await CallAsync(channel, "Maintenance/Status", new StatusRequest(), StatusResponse.Parser))
            .Errors.Should()
            .NotContain(KvStoreErrors.KeysBeyondMemory);
        cluster.AssertAllLive();
    }

    internal static Task<TxnResponse> TxnAsync(GrpcChannel channel, TxnRequest txn) =>
        CallAsync(channel, "KV/Txn", txn, TxnResponse.Parser);

    internal static async Task<long> GrantAsync(GrpcChannel channel, int seconds) =>
        (
            await CallAsync(
                channel,
                "Lease/LeaseGrant",
                new LeaseGrantRequest { TTL = seconds },
                LeaseGrantResponse.Parser
            )
        ).ID;

    internal static TxnRequest Rewrite(string prefix, int keys) => Of(keys, key => new()
            {
                RequestPut = new() { Key = Bytes($"{prefix}{key}"), IgnoreValue = true },
            });

    /// <summary>Builds a transaction that puts a hundred keys with the lease.</summary>
    internal static TxnRequest Attach(long lease, int first, int keyBytes) => Of(100, key => new()
            {
                RequestPut = new() { Key = Bytes($"leased/{first + key}".PadRight(keyBytes, '.')), Lease = lease },
            });

    /// <summary>
    /// Builds a transaction with three nested levels of the given width. --max-txn-ops limits only the sum of the
    /// widths.
    /// </summary>
    internal static TxnRequest ManyPuts(int width) =>
        Of(width, first =>
            new()
            {
                RequestTxn = Of(width, second =>
                    new()
                    {
                        RequestTxn = Of(width, third =>
                            new()
                            {
                                RequestPut = new()
                                {
                                    Key = ByteString.CopyFrom((byte)first, (byte)second, (byte)third),
                                },
                            }
                        ),
                    }
                ),
            }
        );

    private static TxnRequest Of(int count, Func<int, RequestOp> op) =>
        new() { Success = { Enumerable.Range(0, count).Select(op) } };
}
