using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

public sealed class RangeStreamTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData(0, 0, false)]
    [InlineData(7, 0, false)]
    [InlineData(10, 0, false)]
    [InlineData(95, 0, false)]
    [InlineData(100, 0, false)]
    [InlineData(-1, 0, false)]
    [InlineData(0, 50, false)]
    [InlineData(30, 50, false)]
    [InlineData(0, 0, true)]
    public void Chunks_Merged_AreTheRange(long limit, long revision, bool keysOnly)
    {
        Fill(100);
        var request = new RangeRequest
        {
            Key = Machine.Bytes("k"),
            RangeEnd = Machine.Bytes("l"),
            Limit = limit,
            Revision = revision,
            KeysOnly = keysOnly,
        };
        var (error, expected) = _machine.Range(request);
        error.Should().BeNull();
        var chunks = Chunks(request, 1000, out _);
        Merge(chunks).Should().Be(expected);
        Assert.All(chunks.SkipLast(1), chunk => (chunk is { Count: 0, More: false, Kvs.Count: > 0 }).Should().BeTrue());
        chunks[0].Kvs.Should().HaveCount(limit is > 0 and < 10 ? (int)limit : 10);
    }

    [Fact]
    public void ChunkKeys_GrowWhileSmall_AndStayBoundedForLargeValues()
    {
        for (var i = 0; i < 40; i++)
            _machine.Put($"k{i:d3}", "v");
        for (var i = 40; i < 60; i++)
            _machine.Put($"k{i:d3}", new string('x', 900));
        var chunks = Chunks(new RangeRequest { Key = Machine.Bytes("k"), RangeEnd = Machine.Bytes("l") }, 1500, out _);
        chunks[0].Kvs.Should().HaveCount(10);
        chunks[1].Kvs.Should().HaveCount(20);
        // A chunk may exceed its size limit by at most one pair.
        Assert.All(chunks, chunk => chunk.CalculateSize().Should().BeLessThan(3000 + 1000));
        chunks.Sum(chunk => chunk.Kvs.Count).Should().Be(60);
    }

    [Fact]
    public void Writes_DuringTheStream_AreNotSeen()
    {
        Fill(30);
        var chunks = Chunks(
            new RangeRequest { Key = Machine.Bytes("k"), RangeEnd = Machine.Bytes("l") },
            1000,
            out var stream,
            () =>
            {
                _machine.Put("k0150", "new");
                _machine.Delete("k029");
            }
        );
        stream.HeaderRevision.Value.Should().Be(31);
        Merge(chunks).Kvs.Should().HaveCount(30);
        Merge(chunks).Count.Should().Be(30);
    }

    [Fact]
    public void Compaction_PastTheRevision_EndsTheStream()
    {
        Fill(30);
        var stream = Open(new RangeRequest { Key = Machine.Bytes("k"), RangeEnd = Machine.Bytes("l") }, 1000);
        Next(stream, out _).Should().BeNull();
        _machine.Put("k", "v");
        _machine.Compact(32);
        Next(stream, out _).Should().Be(EtcdErrors.Compacted);
    }

    [Theory]
    [InlineData(1, "etcdserver: mvcc: required revision has been compacted")]
    [InlineData(99, "etcdserver: mvcc: required revision is a future revision")]
    public void UnreadableRevision_IsRefusedAtOnce(long revision, string text)
    {
        Fill(3);
        _machine.Compact(3);
        var stream = Open(new RangeRequest { Key = Machine.Bytes("k"), Revision = revision }, 1000);
        (Next(stream, out _)?.Text).Should().Be(text);
    }

    [Fact]
    public void Chunks_OfEqualPairs_GrowUpToTheTarget()
    {
        for (var i = 0; i < 1000; i++)
            _machine.Put($"z{i:000}", new string('v', 100));
        Chunks(
                new RangeRequest { Key = Machine.Bytes("z"), RangeEnd = Machine.Bytes("zz") },
                bytesTarget: 10_000,
                out _
            )
            .Max(static chunk => chunk.CalculateSize())
            .Should()
            .BeInRange(5_000, 10_000);
    }

    [Fact]
    public void CountOnly_IsOneChunk()
    {
        Fill(30);
        var chunks = Chunks(
            new RangeRequest
            {
                Key = Machine.Bytes("k"),
                RangeEnd = Machine.Bytes("l"),
                CountOnly = true,
            },
            1000,
            out _
        );
        chunks.Should().Equal(new RangeResponse { Count = 30 });
    }

    private void Fill(int count)
    {
        for (var i = 0; i < count; i++)
            _machine.Put($"k{i:d3}", "value" + i);
    }

    private static RangeResponse Merge(IEnumerable<RangeResponse> chunks)
    {
        var merged = new RangeResponse();
        foreach (var chunk in chunks)
            merged.MergeFrom(chunk);
        return merged;
    }

    private List<RangeResponse> Chunks(
        RangeRequest request,
        int bytesTarget,
        out RangeStream stream,
        Action? between = null
    )
    {
        stream = Open(request, bytesTarget);
        var chunks = new List<RangeResponse>();
        while (!stream.IsFinished)
        {
            Next(stream, out var chunk).Should().BeNull();
            chunks.Add(chunk);
            between?.Invoke();
        }

        return chunks;
    }

    private static RangeStream Open(RangeRequest request, int bytesTarget)
    {
        RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
        RequestValidator.CheckStream(range).Should().BeNull();
        return new RangeStream(range, bytesTarget);
    }

    private EtcdError? Next(RangeStream stream, out RangeResponse chunk)
    {
        using var view = _machine.Keys.OpenView();
        var body = new ByteWriter();
        var error = stream.Next(view, body);
        chunk = error is null ? RangeResponse.Parser.ParseFrom(body.WrittenSpan) : new RangeResponse();
        return error;
    }
}
