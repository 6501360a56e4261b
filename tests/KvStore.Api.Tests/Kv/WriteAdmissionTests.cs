using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>The member's node answers no write, so the writes that it has accepted stay in flight.</summary>
public sealed class WriteAdmissionTests : IAsyncLifetime
{
    /// <summary>A value of this size is more work than a member always admits.</summary>
    private const int LargeBytes = 1 << 20;

    private static readonly string _tooManyRequests = EtcdErrors.TooManyRequests.ToString();

    private readonly FakeTimeProvider _time = new();
    private readonly List<Task> _accepted = [];
    private readonly List<string> _causes = [];
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        var refusals = new LoadRefusals(_time, (overload, _) => _causes.Add(overload.Cause));
        _host = await ApiHost.StartAsync(new ApiOptions { Time = _time, Refusals = refusals });
        _host.Member.HoldsReplies = true;
        await AcceptAsync<PutResponse>("KV/Put", KvServiceTests.Put("large", new string('v', LargeBytes)));
    }

    public async ValueTask DisposeAsync()
    {
        _host.Member.Release();
        await Task.WhenAll(_accepted);
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Write_AfterFiveSlowSeconds_IsRefusedBeforeItIsProposed()
    {
        Pass(LoadShedder.BurstTime - TimeSpan.FromSeconds(0.5));
        await AcceptAsync<PutResponse>("KV/Put", KvServiceTests.Put("burst", "v"));
        Pass(TimeSpan.FromSeconds(1));

        (await RefusalAsync("KV/Put", KvServiceTests.Put("k", "v"))).Should().Be(_tooManyRequests);
        (await RefusalAsync("KV/Txn", PutIfMissing("k"))).Should().Be(_tooManyRequests);
        (await RefusalAsync("Lease/LeaseGrant", new LeaseGrantRequest { TTL = 5 })).Should().Be(_tooManyRequests);

        _host.Member.Proposals.Should().Be(_accepted.Count);
        _causes.Should().Equal("slow_writes");
    }

    [Fact]
    public async Task CompactionsAndRevocations_GetThroughAnOverload()
    {
        Overload();

        await AcceptAsync<TxnResponse>("KV/Txn", PutIfMissing("compact_rev_key"));
        await AcceptAsync<CompactionResponse>("KV/Compact", new CompactionRequest { Revision = 2 });
        var revocation = _host.RefusalAsync("Lease/LeaseRevoke", new LeaseRevokeRequest { ID = 7 });
        await Until.TrueAsync(() => _host.Member.Proposals > _accepted.Count || revocation.IsCompleted);
        _host.Member.Release();

        (await revocation).Should().Be(EtcdErrors.LeaseNotFound.ToString());
    }

    [Fact]
    public async Task Write_WithoutALeader_WaitsAsAlways()
    {
        Overload();
        _host.Member.Status = _host.Member.Status with { Leader = MemberId.None };

        await AcceptAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
    }

    [Fact]
    public async Task Write_OnceTheBacklogIsDone_IsAccepted()
    {
        Overload();
        (await RefusalAsync("KV/Put", KvServiceTests.Put("k", "v"))).Should().Be(_tooManyRequests);

        _host.Member.Release();

        var put = await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        put.Header.Revision.Should().Be(3);
    }

    private static TxnRequest PutIfMissing(string key) =>
        new()
        {
            Compare =
            {
                new Compare { Key = ByteString.CopyFromUtf8(key), Version = 0 },
            },
            Success = { new RequestOp { RequestPut = KvServiceTests.Put(key, "v") } },
        };

    private void Overload() => Pass(LoadShedder.BurstTime + TimeSpan.FromSeconds(0.5));

    private void Pass(TimeSpan time)
    {
        var step = TimeSpan.FromMilliseconds(250);
        for (var passed = TimeSpan.Zero; passed < time; passed += step)
            _time.Advance(step);
    }

    private async Task<string> RefusalAsync(string method, IMessage request)
    {
        var call = _host.RefusalAsync(method, request);
        await Until.TrueAsync(() => call.IsCompleted || _host.Member.HeldReplies > _accepted.Count);
        call.IsCompleted.Should().BeTrue("the write must not reach the node");
        return await call;
    }

    private async Task AcceptAsync<TResponse>(string method, IMessage request)
        where TResponse : IMessage<TResponse>, new()
    {
        var call = _host.CallAsync<TResponse>(method, request);
        _accepted.Add(call);
        await Until.TrueAsync(() => _host.Member.HeldReplies == _accepted.Count || call.IsCompleted);
        call.IsCompleted.Should().BeFalse("the node has the write, and holds its reply");
    }
}
