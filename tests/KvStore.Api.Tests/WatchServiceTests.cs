using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>
/// Tests the Watch service over a real connection, including HTTP/2 flow control and the ways in which a stream ends.
/// </summary>
public sealed class WatchServiceTests : IAsyncLifetime
{
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync() => _host = await ApiHost.StartAsync();

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task Watch_GetsCreatedThenEventsWithFullHeaders()
    {
        using var watch = Open();
        await CreateAsync(watch, "k");
        var created = await NextAsync(watch);
        created.Created.Should().BeTrue();
        created
            .Header.Should()
            .Be(
                new ResponseHeader
                {
                    ClusterId = 0xC,
                    MemberId = 0xA,
                    RaftTerm = 7,
                    Revision = 1,
                }
            );
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        var response = await NextAsync(watch);
        response.Header.Revision.Should().Be(2);
        response.Events.Single().Kv.Value.ToStringUtf8().Should().Be("v");
    }

    [Fact]
    public async Task Watch_FromNow_AfterAnAcknowledgedPut_DoesNotSeeIt()
    {
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "1"));
        using var watch = Open();
        await CreateAsync(watch, "k");
        (await NextAsync(watch)).Header.Revision.Should().Be(2);
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "2"));
        (await NextAsync(watch)).Events.Single().Kv.Value.ToStringUtf8().Should().Be("2");
    }

    // The client's flow-control window bounds the bytes in flight. When the client reads again, it gets every event in
    // order (W8 and W9 in failures.md).
    [Fact]
    public async Task Watch_WhoseClientDoesNotRead_LosesNothingAndHoldsLittle()
    {
        using var watch = Open();
        await CreateAsync(watch, "k");
        await NextAsync(watch);
        const int puts = 120;
        var value = new string('x', 64 * 1024);
        for (var i = 0; i < puts; i++)
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", value));
        _host.Member.TryPost(WatchMessage.Tick(_host.Member.Now));
        _host.Member.Watch.BytesInFlight.Should().BeInRange(0, 2 << 20);
        var revisions = new List<long>();
        while (revisions.Count < puts)
            revisions.AddRange((await NextAsync(watch)).Events.Select(e => e.Kv.ModRevision));
        revisions.Should().Equal(Enumerable.Range(2, puts).Select(revision => (long)revision));
    }

    // Depending on its size, the server copies a watch response in one piece, in several pieces, or not at all. The
    // value sizes lie around these thresholds. Watchers with and without prev_kv are mixed, so a response may repeat
    // the previous events, encode the same revision differently, or begin a new revision.
    [Fact]
    public async Task Watchers_OfOneStream_GetValuesOfEverySizeUnchanged()
    {
        const int Watchers = 20;
        using var watch = Open();
        for (var id = 0; id < Watchers; id++)
        {
            await watch.WriteAsync(
                new WatchRequest
                {
                    CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("k"), PrevKv = id % 3 == 0 },
                }
            );
            (await NextAsync(watch)).Created.Should().BeTrue();
        }

        var random = new Prng(1);
        int[] sizes = [0, 300, 4_000, 16_300, 32_700, 70_000];
        var values = Enumerable
            .Range(0, 60)
            .Select(i => new string((char)('a' + (i % 26)), sizes[i % sizes.Length] + random.Below(100)))
            .ToList();
        var seen = new int[Watchers];
        for (var written = 1; written <= values.Count; written++)
        {
            await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", values[written - 1]));
            // The test reads the events after each put, but lets those of the last ten puts pile up. These exceed what
            // the server buffers for a stream, so the watchers must catch up from the store.
            while ((written <= values.Count - 10 || written == values.Count) && seen.Sum() < Watchers * written)
                Compare(await NextAsync(watch));
        }

        void Compare(WatchResponse response)
        {
            foreach (var change in response.Events)
            {
                var at = seen[response.WatchId]++;
                response.Header.Revision.Should().BeGreaterThanOrEqualTo(change.Kv.ModRevision);
                (change.Kv.ModRevision, change.Kv.Value.ToStringUtf8(), change.PrevKv?.Value.ToStringUtf8())
                    .Should()
                    .Be((at + 2L, values[at], response.WatchId % 3 == 0 && at > 0 ? values[at - 1] : null));
            }
        }
    }

    [Fact]
    public async Task Watch_Progress_IsAnsweredForTheStream()
    {
        using var watch = Open();
        await CreateAsync(watch, "k");
        await NextAsync(watch);
        await watch.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        var progress = await NextAsync(watch);
        (progress.WatchId, progress.Header.Revision, progress.Events.Count).Should().Be((-1, 1, 0));
    }

    [Fact]
    public async Task Watch_AfterTheClientsHalfClose_GoesOn()
    {
        using var watch = Open();
        await CreateAsync(watch, "k");
        await NextAsync(watch);
        await watch.CompleteAsync();
        await _host.CallAsync<PutResponse>("KV/Put", KvServiceTests.Put("k", "v"));
        (await NextAsync(watch)).Events.Should().ContainSingle();
    }

    [Fact]
    public async Task Watch_HalfClosedWithoutWatchers_EndsAfterItsLastAnswer()
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        using var watch = Open();
        await CreateAsync(watch, "k");
        await watch.WriteAsync(new WatchRequest { CancelRequest = new WatchCancelRequest() });

        await watch.CompleteAsync();

        (await NextAsync(watch)).Created.Should().BeTrue();
        (await NextAsync(watch)).Canceled.Should().BeTrue();
        (await watch.MoveNextAsync(limit.Token)).Should().BeFalse();
    }

    // A closed watch leaves no stream, watcher or key range registered in the server (W12 in failures.md).
    [Fact]
    public async Task Watch_WhoseClientGoesAway_LeavesNothing()
    {
        using (var watch = Open())
        {
            await CreateAsync(watch, "k");
            await NextAsync(watch);
        }

        for (var i = 0; i < 500; i++)
        {
            _host.Member.TryPost(WatchMessage.Tick(_host.Member.Now));
            if (_host.Member.Watch is { Streams: 0, Watchers: 0, Ranges: 0 })
                break;
            await Task.Delay(10);
        }

        (_host.Member.Watch.Streams, _host.Member.Watch.Watchers, _host.Member.Watch.Ranges).Should().Be((0, 0, 0));
    }

    [Fact]
    public async Task Watch_OnAServerThatStops_EndsUnavailable()
    {
        using var watch = Open();
        await CreateAsync(watch, "k");
        await NextAsync(watch);
        _host.Stop();
        (await EndAsync(watch)).Should().Be("Unavailable: etcdserver: server stopped");
    }

    [Fact]
    public async Task Watch_ThatWantsALeader_EndsWhenThereIsNone()
    {
        await using var host = await ApiHost.StartAsync(
            new ApiOptions { Time = TimeProvider.System, TickInterval = TimeSpan.FromMilliseconds(5) }
        );
        var wantsLeader = new Metadata();
        wantsLeader.Add("hasleader", "true");
        using var strict = Open(host, wantsLeader);
        using var lenient = Open(host);
        await CreateAsync(strict, "k");
        await CreateAsync(lenient, "k");
        await NextAsync(strict);
        await NextAsync(lenient);
        host.Member.Status = host.Member.Status with { Leader = MemberId.None, Role = NodeRole.Follower };
        (await EndAsync(strict)).Should().Be("Unavailable: etcdserver: no leader");
        using var late = Open(host, wantsLeader);
        (await EndAsync(late)).Should().Be("Unavailable: etcdserver: no leader");
        await lenient.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
        (await NextAsync(lenient)).WatchId.Should().Be(-1);
    }

    private DuplexCall<WatchRequest, WatchResponse> Open() => Open(_host);

    private static DuplexCall<WatchRequest, WatchResponse> Open(ApiHost host, Metadata? headers = null) =>
        host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            new CallOptions { Headers = headers ?? Metadata.Empty }
        );

    private static Task CreateAsync(DuplexCall<WatchRequest, WatchResponse> watch, string key) =>
        watch.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8(key) } }
        );

    private static async Task<WatchResponse> NextAsync(DuplexCall<WatchRequest, WatchResponse> watch)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        (await watch.MoveNextAsync(limit.Token)).Should().BeTrue();
        return watch.Current;
    }

    private static async Task<string> EndAsync(DuplexCall<WatchRequest, WatchResponse> watch)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(20));
        var ended = (
            await Awaiting(async () =>
                {
                    while (await watch.MoveNextAsync(limit.Token)) { }
                })
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        return ended.Status.ToString();
    }
}
