using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// The KV service through a real connection: headers, read-your-writes, refusals before and after the proposal.
/// </summary>
public sealed class KvServiceTests : IAsyncLifetime
{
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync() => _host = await ApiHost.StartAsync();

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Put_ThenRange_ReadsTheWrite()
    {
        var put = await _host.CallAsync<PutResponse>("KV/Put", Put("k", "v"));
        put.Header.Should()
            .Be(
                new ResponseHeader
                {
                    ClusterId = 0xC,
                    MemberId = 0xA,
                    RaftTerm = 7,
                    Revision = 2,
                }
            );
        var range = await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("k") });
        range.Header.Revision.Should().Be(2);
        var kv = range.Kvs.Should().ContainSingle().Which;
        kv.Value.ToStringUtf8().Should().Be("v");
        (kv.CreateRevision, kv.ModRevision, kv.Version).Should().Be((2, 2, 1));
        range.Count.Should().Be(1);
        _host.Member.Reads.Should().Be(1);
    }

    [Fact]
    public async Task Put_WithPrevKv_AnswersWithTheVersionBefore()
    {
        await _host.CallAsync<PutResponse>("KV/Put", Put("k", "1"));
        var request = Put("k", "2");
        request.PrevKv = true;
        (await _host.CallAsync<PutResponse>("KV/Put", request)).PrevKv.Value.ToStringUtf8().Should().Be("1");
    }

    [Fact]
    public async Task Range_OnAMemberThatAnswersAlone_AsksNoQuorum()
    {
        _host.Member.Status = _host.Member.Status with { AnswersAlone = true };
        await _host.CallAsync<PutResponse>("KV/Put", Put("k", "v"));
        (await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("k") })).Count.Should().Be(1);
        _host.Member.Reads.Should().Be(0);
    }

    [Fact]
    public async Task Range_Serializable_AsksNoQuorum()
    {
        _host.Member.ReadError = Protocol.EtcdErrors.Timeout;
        await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("k"), Serializable = true });
        _host.Member.Reads.Should().Be(0);
        (await _host.RefusalAsync("KV/Range", new RangeRequest { Key = Bytes("k") }))
            .Should()
            .Be("Unavailable: etcdserver: request timed out");
    }

    [Fact]
    public async Task DeleteRange_AnswersWithCountAndPreviousPairs()
    {
        await _host.CallAsync<PutResponse>("KV/Put", Put("a", "1"));
        await _host.CallAsync<PutResponse>("KV/Put", Put("b", "2"));
        var deleted = await _host.CallAsync<DeleteRangeResponse>(
            "KV/DeleteRange",
            new DeleteRangeRequest
            {
                Key = Bytes("a"),
                RangeEnd = Bytes("c"),
                PrevKv = true,
            }
        );
        (deleted.Deleted, deleted.Header.Revision).Should().Be((2, 4));
        deleted.PrevKvs.Select(kv => kv.Value.ToStringUtf8()).Should().Equal("1", "2");
    }

    // Kubernetes creates a key with this transaction, and reads the revision from the outer header.
    [Fact]
    public async Task Txn_ThatWrites_GoesThroughTheLog()
    {
        var create = new TxnRequest
        {
            Compare =
            {
                new Compare
                {
                    Key = Bytes("k"),
                    Target = Compare.Types.CompareTarget.Mod,
                    ModRevision = 0,
                },
            },
            Success = { new RequestOp { RequestPut = Put("k", "v") } },
        };
        var first = await _host.CallAsync<TxnResponse>("KV/Txn", create);
        first.Succeeded.Should().BeTrue();
        (first.Header.Revision, first.Responses.Single().ResponsePut.Header.Revision).Should().Be((2, 2));
        (await _host.CallAsync<TxnResponse>("KV/Txn", create)).Succeeded.Should().BeFalse();
        _host.Member.Proposals.Should().Be(2);
    }

    [Fact]
    public async Task Txn_ThatOnlyReads_NeverEntersTheLog()
    {
        await _host.CallAsync<PutResponse>("KV/Put", Put("k", "v"));
        var read = new TxnRequest
        {
            Success = { new RequestOp { RequestRange = new RangeRequest { Key = Bytes("k") } } },
        };
        var response = await _host.CallAsync<TxnResponse>("KV/Txn", read);
        response.Responses.Single().ResponseRange.Kvs.Single().Value.ToStringUtf8().Should().Be("v");
        (_host.Member.Proposals, _host.Member.Reads).Should().Be((1, 1));
    }

    [Fact]
    public async Task Compact_ThenReadBelow_IsRefused()
    {
        for (var i = 0; i < 3; i++)
            await _host.CallAsync<PutResponse>("KV/Put", Put("k", $"{i}"));
        (await _host.CallAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = 3 }))
            .Header.Revision.Should()
            .Be(4);
        (await _host.RefusalAsync("KV/Range", new RangeRequest { Key = Bytes("k"), Revision = 2 }))
            .Should()
            .Be("OutOfRange: etcdserver: mvcc: required revision has been compacted");
        (await _host.RefusalAsync("KV/Range", new RangeRequest { Key = Bytes("k"), Revision = 9 }))
            .Should()
            .Be("OutOfRange: etcdserver: mvcc: required revision is a future revision");
    }

    [Fact]
    public async Task RangeStream_Merged_IsTheRange()
    {
        for (var i = 0; i < 50; i++)
            await _host.CallAsync<PutResponse>("KV/Put", Put($"k{i:00}", new string('v', 100)));
        var request = new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") };
        using var stream = _host.Channel.ServerStreaming(
            ApiHost.Path("KV/RangeStream"),
            request,
            RangeStreamResponse.Parser
        );
        var merged = new RangeResponse();
        var chunks = 0;
        while (await stream.MoveNextAsync())
        {
            merged.Count.Should().Be(0);
            merged.MergeFrom(stream.Current.RangeResponse);
            chunks++;
        }

        chunks.Should().BeGreaterThan(1);
        merged.Should().Be(await _host.CallAsync<RangeResponse>("KV/Range", request));
    }

    public static TheoryData<string, IMessage, string> Refusals() =>
        new()
        {
            { "KV/Put", new PutRequest(), "InvalidArgument: etcdserver: key is not provided" },
            {
                "KV/Put",
                new PutRequest
                {
                    Key = Bytes("k"),
                    Value = Bytes("v"),
                    IgnoreValue = true,
                },
                "InvalidArgument: etcdserver: value is provided"
            },
            {
                "KV/Put",
                new PutRequest
                {
                    Key = Bytes("k"),
                    Lease = 1,
                    IgnoreLease = true,
                },
                "InvalidArgument: etcdserver: lease is provided"
            },
            {
                "KV/Put",
                new PutRequest { Key = Bytes("k"), IgnoreLease = true },
                "InvalidArgument: etcdserver: key not found"
            },
            {
                "KV/Put",
                new PutRequest { Key = Bytes("k"), Lease = 99 },
                "NotFound: etcdserver: requested lease not found"
            },
            {
                "KV/Put",
                new PutRequest { Key = Bytes("k"), Value = ByteString.CopyFrom(new byte[1_600_000]) },
                "InvalidArgument: etcdserver: request is too large"
            },
            {
                "KV/Put",
                new PutRequest { Key = Bytes("k"), Value = ByteString.CopyFrom(new byte[2_097_152]) },
                "ResourceExhausted: grpc: received message larger than max (2097160 vs. 2097152)"
            },
            { "KV/Range", new RangeRequest(), "InvalidArgument: etcdserver: key is not provided" },
            {
                "KV/Range",
                new RangeRequest { Key = Bytes("k"), SortOrder = (RangeRequest.Types.SortOrder)9 },
                "InvalidArgument: etcdserver: invalid sort option"
            },
            { "KV/DeleteRange", new DeleteRangeRequest(), "InvalidArgument: etcdserver: key is not provided" },
            {
                "KV/Txn",
                new TxnRequest { Success = { new RequestOp() } },
                "InvalidArgument: etcdserver: key not found"
            },
            {
                "KV/Txn",
                new TxnRequest { Success = { Twice("k") } },
                "InvalidArgument: etcdserver: duplicate key given in txn request"
            },
            {
                "KV/Compact",
                new CompactionRequest { Revision = 99 },
                "OutOfRange: etcdserver: mvcc: required revision is a future revision"
            },
        };

    [Theory]
    [MemberData(nameof(Refusals))]
    public async Task Request_ThatEtcdRefuses_IsRefusedInItsWords(string method, IMessage request, string status) =>
        (await _host.RefusalAsync(method, request)).Should().Be(status);

    // The member that refuses the put raises NOSPACE. The state machine then refuses all puts, but allows deletes (M18
    // in failures.md).
    [Fact]
    public async Task Put_BeyondTheQuota_IsRefusedAndRaisesTheAlarm()
    {
        await _host.CallAsync<PutResponse>("KV/Put", Put("k", "v"));
        _host.Member.RetainedBytes = long.MaxValue / 2;
        (await _host.RefusalAsync("KV/Put", Put("k", "v")))
            .Should()
            .Be("ResourceExhausted: etcdserver: mvcc: database space exceeded");
        _host.Member.Applied.Alarms.Single().Kind.Should().Be(StateMachine.AlarmKind.NoSpace);
        _host.Member.RetainedBytes = 0;
        (await _host.RefusalAsync("KV/Put", Put("k", "v")))
            .Should()
            .Be("ResourceExhausted: etcdserver: mvcc: database space exceeded");
        (await _host.CallAsync<DeleteRangeResponse>("KV/DeleteRange", new DeleteRangeRequest { Key = Bytes("k") }))
            .Deleted.Should()
            .Be(1);
    }

    public static TheoryData<string, IMessage> WritesThatNeedSpace =>
        new()
        {
            { "KV/Put", Put("k", "v") },
            {
                "KV/Txn",
                new TxnRequest { Success = { new RequestOp { RequestPut = Put("k", "v") } } }
            },
            {
                "Lease/LeaseGrant",
                new LeaseGrantRequest { TTL = 60 }
            },
        };

    [Theory]
    [MemberData(nameof(WritesThatNeedSpace))]
    public async Task Write_BeyondTheQuota_IsRefusedOnlyAfterTheAlarm(string method, IMessage request)
    {
        var proposed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _host.Member.RetainedBytes = long.MaxValue / 2;
        _host.Member.HoldsReplies = true;
        _host.Member.AtNextProposal = proposed.SetResult;

        var refusal = _host.RefusalAsync(method, request);
        await proposed.Task;
        await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("k"), Serializable = true });

        refusal.IsCompleted.Should().BeFalse();
        _host.Member.Release();
        (await refusal).Should().Be("ResourceExhausted: etcdserver: mvcc: database space exceeded");
    }

    [Fact]
    public async Task Put_OnAMemberThatIsFull_IsRefused()
    {
        _host.Member.IsFull = true;
        (await _host.RefusalAsync("KV/Put", Put("k", "v"))).Should().Be("Unknown: etcdserver: too many requests");
    }

    // The deadline ends only the caller's wait. The proposed write still takes effect, and is not reported as refused
    // (R16 in failures.md).
    [Fact]
    public async Task Put_BeyondTheCallersDeadline_EndsTheWaitingOnly()
    {
        _host.Member.HoldsReplies = true;
        // Retries with ever longer deadlines, because on a busy machine a short deadline passes before the request has
        // arrived.
        for (var timeout = TimeSpan.FromMilliseconds(200); _host.Member.Proposals == 0; timeout *= 2)
            (await _host.RefusalAsync("KV/Put", Put("k", "v"), timeout: timeout))
                .Should()
                .Be("DeadlineExceeded: context deadline exceeded");
        _host.Member.Release();
        (await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest { Key = Bytes("k") })).Count.Should().Be(1);
    }

    internal static PutRequest Put(string key, string value) => new() { Key = Bytes(key), Value = Bytes(value) };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static RequestOp[] Twice(string key) =>
        [new RequestOp { RequestPut = Put(key, "1") }, new RequestOp { RequestPut = Put(key, "2") }];
}
