using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>A member whose data may be corrupt refuses to serve that data (C15 in failures.md).</summary>
public sealed class CorruptReadTests : IAsyncLifetime
{
    private const string Corrupt = "DataLoss: etcdserver: corrupt cluster";
    private const ulong Self = 0xA;

    private static readonly RangeRequest _range = new() { Key = ByteString.CopyFromUtf8("k") };
    private static readonly WatchRequest _watch = new()
    {
        CreateRequest = new WatchCreateRequest { Key = _range.Key, StartRevision = 1 },
    };

    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await ApiHost.StartAsync();
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Theory]
    [InlineData(Self)]
    [InlineData(0UL)]
    public async Task Alarm_ForThisMemberOrForNone_RefusesEveryRead(ulong named)
    {
        await AlarmAsync(AlarmRequest.Types.AlarmAction.Activate, named);
        (string Method, IMessage Request)[] reads =
        [
            ("KV/Range", _range),
            ("KV/Range", new RangeRequest(_range) { Serializable = true }),
            ("KV/RangeStream", _range),
            ("KV/Txn", new TxnRequest { Success = { new RequestOp { RequestRange = _range } } }),
            ("Lease/LeaseLeases", new LeaseLeasesRequest()),
            ("Lease/LeaseTimeToLive", new LeaseTimeToLiveRequest { ID = 1, Keys = true }),
            (GrpcPaths.ElectionLeader, new Protocol.Election.LeaderRequest { Name = _range.Key }),
        ];
        foreach (var (method, request) in reads)
            (await _host.RefusalAsync(method, request)).Should().EndWith("etcdserver: corrupt cluster", method);
        using var watch = OpenWatch();
        (await EndAsync(watch)).Should().Be(Corrupt);

        // Status and HashKV still work, because the operator needs them to find and remove the member.
        (await _host.CallAsync<StatusResponse>("Maintenance/Status", new StatusRequest()))
            .Errors.Should()
            .ContainSingle();
        (await _host.CallAsync<HashKVResponse>("Maintenance/HashKV", new HashKVRequest())).HashRevision.Should().Be(2);
        await AlarmAsync(AlarmRequest.Types.AlarmAction.Deactivate, named);
        (await _host.CallAsync<RangeResponse>("KV/Range", _range)).Kvs.Should().ContainSingle();
    }

    [Fact]
    public async Task Alarm_ForNoneAndThenForAnother_LetsThisMemberServeAgain()
    {
        await AlarmAsync(AlarmRequest.Types.AlarmAction.Activate, 0);
        await AlarmAsync(AlarmRequest.Types.AlarmAction.Activate, 0xB);
        (await _host.CallAsync<RangeResponse>("KV/Range", _range)).Kvs.Should().ContainSingle();
    }

    [Fact]
    public async Task NamedMember_GivesNoSnapshot()
    {
        await AlarmAsync(AlarmRequest.Types.AlarmAction.Activate, Self);
        (await _host.RefusalAsync("Maintenance/Snapshot", new SnapshotRequest())).Should().Be(Corrupt);
    }

    [Fact]
    public async Task WatchStream_OpenedBeforeTheAlarm_SendsNothingMore()
    {
        using var watch = OpenWatch();
        await watch.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("other") } }
        );
        (await watch.MoveNextAsync(default)).Should().BeTrue();

        await AlarmAsync(AlarmRequest.Types.AlarmAction.Activate, Self);
        await watch.WriteAsync(_watch);
        (await EndAsync(watch)).Should().Be(Corrupt);
    }

    private static async Task<string> EndAsync(DuplexCall<WatchRequest, WatchResponse> watch)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        var ended = await Awaiting(async () => await watch.MoveNextAsync(limit.Token))
            .Should()
            .ThrowExactlyAsync<GrpcException>();
        return ended.Which.Status.ToString();
    }

    private DuplexCall<WatchRequest, WatchResponse> OpenWatch() =>
        _host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            new CallOptions()
        );

    private Task<AlarmResponse> AlarmAsync(AlarmRequest.Types.AlarmAction action, ulong member) =>
        _host.CallAsync<AlarmResponse>(
            "Maintenance/Alarm",
            new AlarmRequest
            {
                Action = action,
                MemberID = member,
                Alarm = AlarmType.Corrupt,
            }
        );
}
