using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using KvStore.Testing;

namespace KvStore.Api.Tests;

/// <summary>Lists 2 MB of keys on a real node whose memory budget for responses is 1 MB.</summary>
public sealed class LargeRangeTests : IAsyncLifetime
{
    private const int Keys = 100;
    private const int PieceBytes = 64 << 10;
    private const int BuiltBytesMax = 2_500_000;

    private static readonly RangeRequest _list = new() { Key = Bytes("k"), RangeEnd = Bytes("l") };

    private readonly FakeTimeProvider _time = new();
    private SharedBudget _budget = null!;
    private SingleNode _node = null!;
    private ApiHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        var options = new ApiOptions
        {
            Time = _time,
            SweepInterval = Timeout.InfiniteTimeSpan,
            ResponseBytesMax = BuiltBytesMax,
            Memory = new() { PieceBytes = PieceBytes, ChunkBytesMax = PieceBytes },
        };
        var calls = new PendingCalls(options);
        _budget = new SharedBudget(1 << 20, _time);
        _node = new SingleNode(calls);
        _host = await ApiHost.ServeAsync(_node, calls, options, answers: _budget);
        await WriteAllAsync('a');
    }

    public async ValueTask DisposeAsync() => await _host.DisposeAsync();

    [Fact]
    public async Task SlowReaders_HoldOnePieceEach_AndDelayNobody()
    {
        using var first = await PausedCall.BeginAsync(_host, "KV/Range", _list);
        using var filtered = await PausedCall.BeginAsync(
            _host,
            "KV/Range",
            new RangeRequest(_list) { MinModRevision = 1 }
        );
        _budget.HeldBytes.Should().Be(2 * 2 * PieceBytes);
        using var stream = await PausedCall.BeginAsync(_host, "KV/RangeStream", _list);

        var other = await _host.CallAsync<RangeResponse>("KV/Range", _list);

        other.Kvs.Should().HaveCount(Keys);
        RangeResponse.Parser.ParseFrom(await first.FinishAsync()).Should().Be(other);
        RangeResponse.Parser.ParseFrom(await filtered.FinishAsync()).Should().Be(other);
    }

    [Theory]
    [InlineData(RangeRequest.Types.SortOrder.None)]
    [InlineData(RangeRequest.Types.SortOrder.Descend)]
    public async Task LargeRange_CountsOnce(RangeRequest.Types.SortOrder order)
    {
        var before = Ranges();
        (await _host.CallAsync<RangeResponse>("KV/Range", new RangeRequest(_list) { SortOrder = order }))
            .Kvs.Should()
            .HaveCount(Keys);
        Ranges().Should().Be(before + 1);
    }

    [Fact]
    public async Task Range_AboveTheLimitOfBuiltAnswers_IsSentInKeyOrder()
    {
        await using var host = await ApiHost.StartAsync(new ApiOptions { Time = _time, ResponseBytesMax = 100_000 });
        for (var key = 0; key < 10; key++)
            host.Member.Apply(CommandKind.Put, KvServiceTests.Put($"k{key}", new string('v', 20_000)));

        (await host.CallAsync<RangeResponse>("KV/Range", _list)).Kvs.Should().HaveCount(10);
        (
            await host.RefusalAsync(
                "KV/Range",
                new RangeRequest(_list) { SortOrder = RangeRequest.Types.SortOrder.Descend }
            )
        )
            .Should()
            .Be("ResourceExhausted: grpc: trying to send message larger than max (200180 vs. 100000)");
    }

    [Fact]
    public async Task SlowReader_OutlastsACompaction()
    {
        var expected = await _host.CallAsync<RangeResponse>("KV/Range", _list);
        using var slow = await PausedCall.BeginAsync(_host, "KV/Range", _list);
        await CompactAsync(await WriteAllAsync('b'), physical: false);
        for (var second = 0; second < 30; second++)
            _time.Advance(TimeSpan.FromSeconds(1));

        RangeResponse.Parser.ParseFrom(await slow.FinishAsync()).Should().Be(expected);
    }

    [Fact]
    [Trait("Tier", "e2e")]
    public async Task FrozenReader_DelaysTheSweep_ForAMinute()
    {
        using var frozen = await PausedCall.BeginAsync(_host, "KV/Range", _list);
        await CompactAsync(await WriteAllAsync('b'), physical: false);
        var retained = _node.Node.Applied.RetainedBytes;

        await RunUntilAsync(() => _node.Node.Applied.RetainedBytes < retained, secondsMax: 10_000);

        (await frozen.FinishAsync()).Should().BeNull();
    }

    /// <summary>
    /// A client stops reading a large range response, and another call requests a physical compaction. The server
    /// aborts the unread response only if the compaction goes beyond that response's revision.
    /// </summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task FrozenReader_IsEvicted_ForACallThatWaitsForTheSweep(bool isBeyond)
    {
        var listed = await WriteAllAsync('b');
        using var frozen = await PausedCall.BeginAsync(_host, "KV/Range", _list);
        var later = await WriteAllAsync('c');

        var compaction = CompactAsync(isBeyond ? later : listed, physical: true);
        await Until.TrueAsync(() => CompactedRevision() > 0);
        await RunUntilAsync(() => compaction.IsCompleted, secondsMax: 30);

        await compaction;
        (await frozen.FinishAsync() is null).Should().Be(isBeyond);
    }

    /// <summary>
    /// A sorted response is built in memory, and the server's memory budget for responses holds only one such response.
    /// </summary>
    [Fact]
    public async Task FrozenReader_OfASortedList_IsEvictedForAnotherList()
    {
        var sorted = new RangeRequest(_list) { SortOrder = RangeRequest.Types.SortOrder.Descend };
        using var frozen = await PausedCall.BeginAsync(_host, "KV/Range", sorted);
        var other = _host.CallAsync<RangeResponse>("KV/Range", sorted);
        await Until.TrueAsync(() => _budget.Waiting == 1);
        (await _host.CallAsync<RangeResponse>("KV/Range", _list)).Kvs.Should().HaveCount(Keys);

        await RunUntilAsync(() => other.IsCompleted, secondsMax: 4);

        (await other).Kvs.Should().HaveCount(Keys);
        (await frozen.FinishAsync()).Should().BeNull();
    }

    [Fact]
    public async Task Range_ThatWaitsForMemory_OutlastsAPhysicalCompaction()
    {
        using var sorted = await PausedCall.BeginAsync(
            _host,
            "KV/Range",
            new RangeRequest(_list) { SortOrder = RangeRequest.Types.SortOrder.Descend }
        );
        using var first = await PausedCall.BeginAsync(_host, "KV/Range", _list);
        using var second = await PausedCall.BeginAsync(_host, "KV/Range", _list);
        var waiting = _host.CallAsync<RangeResponse>("KV/Range", _list);
        await Until.TrueAsync(() => _budget.Waiting == 1);

        var revision = await WriteAllAsync('b');
        var compaction = CompactAsync(revision, physical: true);
        await Until.TrueAsync(() => CompactedRevision() > 0);
        await RunUntilAsync(() => waiting.IsCompleted, secondsMax: 6);

        (await waiting).Header.Revision.Should().Be(revision);
        await RunUntilAsync(() => compaction.IsCompleted, secondsMax: 30);
    }

    [Fact]
    public async Task Range_ThatCannotBeBuilt_WaitsForNoMemory()
    {
        var sorted = new RangeRequest(_list) { SortOrder = RangeRequest.Types.SortOrder.Descend };
        using var frozen = await PausedCall.BeginAsync(_host, "KV/Range", sorted);
        await _host.CallAsync<PutResponse>(
            "KV/Put",
            KvServiceTests.Put("k", new string('v', BuiltBytesMax - (Keys * 20_000)))
        );

        var refusal = _host.RefusalAsync("KV/Range", sorted);
        await Until.TrueAsync(() => refusal.IsCompleted || _budget.Waiting == 1);

        _budget.Waiting.Should().Be(0);
        (await refusal).Should().StartWith("ResourceExhausted");
    }

    [Fact]
    public async Task FrozenReaders_OfSnapshots_GiveWayToAnother()
    {
        var frozen = new List<PausedCall>();
        while (frozen.Count < NodeOptions.StoreCopiesDefault)
            frozen.Add(await PausedCall.BeginAsync(_host, "Maintenance/Snapshot", new SnapshotRequest()));
        using var other = _host.Channel.ServerStreaming(
            ApiHost.Path("Maintenance/Snapshot"),
            new SnapshotRequest(),
            SnapshotResponse.Parser
        );
        var first = Task.Run(async () => await other.MoveNextAsync());

        await RunUntilAsync(() => first.IsCompleted, secondsMax: int.MaxValue);

        (await first).Should().BeTrue();
        var left = other.Current.RemainingBytes;
        while (await other.MoveNextAsync())
            left = other.Current.RemainingBytes;
        left.Should().Be(0UL);
        frozen.ForEach(static call => call.Dispose());
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>
    /// Advances the fake clock a second at a time until the condition holds. A single jump might be missed, because a
    /// timer that fires while the server is reading keys for the response has no effect.
    /// </summary>
    private Task RunUntilAsync(Func<bool> holds, int secondsMax) =>
        Until.TrueAsync(() =>
        {
            if (secondsMax-- > 0)
                _time.Advance(TimeSpan.FromSeconds(1));
            return holds();
        });

    private long CompactedRevision()
    {
        using var view = _node.Node.OpenView();
        return view.Compacted.Value;
    }

    private Task<CompactionResponse> CompactAsync(long revision, bool physical) =>
        _host.CallAsync<CompactionResponse>(
            "KV/Compact",
            new CompactionRequest { Revision = revision, Physical = physical }
        );

    private async Task<long> WriteAllAsync(char letter)
    {
        long revision = 0;
        foreach (var keys in Enumerable.Range(0, Keys).Chunk(50))
        {
            var puts = keys.Select(key => new RequestOp
            {
                RequestPut = KvServiceTests.Put($"k{key:d3}", new string(letter, 20_000)),
            });
            revision = (await _host.CallAsync<TxnResponse>("KV/Txn", new TxnRequest { Success = { puts } }))
                .Header
                .Revision;
        }

        return revision;
    }

    private long Ranges()
    {
        var text = new PrometheusText();
        _host.Services.Metrics.WriteTo(text);
        var line = text.ToString()
            .Split('\n')
            .Single(static line => line.StartsWith("etcd_mvcc_range_total ", StringComparison.Ordinal));
        return long.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture);
    }
}
