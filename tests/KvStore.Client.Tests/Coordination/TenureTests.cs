using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;
using StatusCode = KvStore.Grpc.StatusCode;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests that a holder notices the loss of its lock even if no watch event reports it, as after a compaction or a
/// restore. The fake member renews every lease.
/// </summary>
public sealed class TenureTests : IAsyncLifetime
{
    private const int TimeToLiveSeconds = 3600;

    private static readonly KeyValue _own = new()
    {
        Key = ByteString.CopyFromUtf8("lock/7"),
        CreateRevision = 5,
        Lease = 7,
    };

    /// <summary>
    /// Each item makes the fake member end one watch: true cancels it as compacted, and false breaks its stream.
    /// </summary>
    private readonly Channel<bool> _interruptions = Channel.CreateUnbounded<bool>();
    private ScriptedMember _member = null!;
    private volatile KeyValue[] _queue = [_own];
    private GrpcStatus? _refusal;
    private int _watches;

    public async ValueTask InitializeAsync() => _member = await ScriptedMember.StartAsync(Script);

    public ValueTask DisposeAsync() => _member.DisposeAsync();

    [Theory]
    [InlineData(true, "missing")]
    [InlineData(false, "missing")]
    [InlineData(false, "created again")]
    [InlineData(false, "behind an earlier holder")]
    public async Task Lock_AfterACompactionOrARestore_IsLostOnlyIfItIsNoLongerFirst(bool isCompacted, string key)
    {
        using var client = new KvClient(_member.Endpoint);
        var held = await TakeAsync(client);
        _interruptions.Writer.TryWrite(isCompacted);
        await Until.TrueAsync(() => _watches == 2);
        held.Lost.IsCancellationRequested.Should().BeFalse();

        _queue = key switch
        {
            "missing" => [],
            "created again" => [new KeyValue(_own) { CreateRevision = 4 }],
            _ =>
            [
                new KeyValue
                {
                    Key = ByteString.CopyFromUtf8("lock/6"),
                    CreateRevision = 4,
                    Lease = 6,
                },
            ],
        };
        _interruptions.Writer.TryWrite(isCompacted);

        await Until.TrueAsync(() => held.Lost.IsCancellationRequested);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Lock_WhoseWatchStaysSilent_IsReadAfterAThirdOfItsTime(bool isDenied)
    {
        var time = new FakeTimeProvider();
        using var client = new KvClient(new KvClientOptions { Endpoints = [_member.Endpoint], Time = time });
        var held = await TakeAsync(client);

        _queue = isDenied ? _queue : [];
        _refusal = isDenied ? new GrpcStatus(StatusCode.PermissionDenied, "etcdserver: permission denied") : null;
        time.Advance(TimeSpan.FromSeconds(TimeToLiveSeconds / 3));

        await Until.TrueAsync(() => held.Lost.IsCancellationRequested);
    }

    private async Task<HeldLock> TakeAsync(KvClient client)
    {
        var session = await client.OpenSessionAsync(TimeSpan.FromSeconds(TimeToLiveSeconds));
        var held = await session.TryLockAsync("lock");
        await Until.TrueAsync(() => _watches == 1);
        return held!;
    }

    private void Script(ServerServiceDefinition.Builder service) =>
        service
            .Unary(ScriptedMember.Grant, (_, _) => new LeaseGrantResponse { ID = _own.Lease, TTL = TimeToLiveSeconds })
            .Unary(ScriptedMember.Txn, (_, _) => new TxnResponse
                {
                    Header = Header(),
                    Succeeded = true,
                    Responses =
                    {
                        new ResponseOp { ResponsePut = new() },
                        new ResponseOp { ResponseRange = Range() },
                    },
                })
            .Unary(ScriptedMember.Range, (_, _) =>
                _refusal is { } refusal ? throw ScriptedMember.Refusal(refusal) : Range()
            )
            .Duplex(ScriptedMember.KeepAlive, async (requests, responses, call) =>
            {
                while (await requests.MoveNext(call.CancellationToken))
                    await responses.WriteAsync(new LeaseKeepAliveResponse { ID = _own.Lease, TTL = TimeToLiveSeconds });
            })
            .Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
            {
                await requests.MoveNext(call.CancellationToken);
                var id = requests.Current.CreateRequest.WatchId;
                await responses.WriteAsync(
                    new WatchResponse
                    {
                        Header = Header(),
                        WatchId = id,
                        Created = true,
                    }
                );
                Interlocked.Increment(ref _watches);
                if (await _interruptions.Reader.ReadAsync(call.CancellationToken))
                    await responses.WriteAsync(
                        new WatchResponse
                        {
                            Header = Header(),
                            WatchId = id,
                            Canceled = true,
                            CompactRevision = 9,
                        }
                    );
            });

    private RangeResponse Range() => new() { Header = Header(), Kvs = { _queue } };

    private static ResponseHeader Header() => new() { Revision = _own.CreateRevision };
}
