using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Tests etcd's quirks in range requests. <see cref="ApplierModelTests"/> compares all other behaviour with the model
/// (M20).
/// </summary>
public sealed class RangeEvaluatorTests : IDisposable
{
    private readonly Machine _machine = new();

    public RangeEvaluatorTests()
    {
        _machine.Grant(5, 60);
        _machine.Put("a", "3", 5);
        _machine.Put("b", "1");
        _machine.Put("c", "2");
    }

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void SortTargetWithoutOrder_SortsWhatTheLimitLeftOver()
    {
        var request = All();
        request.SortTarget = RangeRequest.Types.SortTarget.Value;
        request.Limit = 1;
        var response = Done(request);
        // The first two keys (limit + 1) are fetched and sorted by value, and the result is then cut to the limit.
        KeysOf(response).Should().Equal("b");
        response.More.Should().BeTrue();
        response.Count.Should().Be(3);
    }

    [Fact]
    public void KeysOnly_HasTheLeaseButNoValue_InAnyOrder()
    {
        var request = All();
        request.KeysOnly = true;
        Done(request).Kvs[0].Lease.Should().Be(5);
        Assert.All(Done(request).Kvs, pair => pair.Value.IsEmpty.Should().BeTrue());
        request.SortTarget = RangeRequest.Types.SortTarget.Value;
        var byValue = Done(request);
        KeysOf(byValue).Should().Equal("b", "c", "a");
        byValue.Kvs[2].Lease.Should().Be(5);
        Assert.All(byValue.Kvs, pair => pair.Value.IsEmpty.Should().BeTrue());
    }

    [Fact]
    public void Filters_LeaveTheCountAlone_AndMoreIsJudgedAfterThem()
    {
        var request = All();
        request.MaxModRevision = 3;
        request.Limit = 2;
        var response = Done(request);
        KeysOf(response).Should().Equal("a", "b");
        (response.More, response.Count).Should().Be((false, 3));
    }

    [Theory]
    [InlineData(5, "etcdserver: mvcc: required revision is a future revision")]
    [InlineData(4, null)]
    [InlineData(3, null)]
    [InlineData(2, "etcdserver: mvcc: required revision has been compacted")]
    [InlineData(-7, null)]
    public void Revision_IsReadableFromTheCompactedOneToTheCurrent(long revision, string? text)
    {
        _machine.Compact(3);
        var request = All();
        request.Revision = revision;
        (_machine.Range(request).Error?.Text).Should().Be(text);
    }

    [Theory]
    [InlineData("b", "b", 0)]
    [InlineData("c", "a", 0)]
    [InlineData("b", "\0", 2)]
    [InlineData("\0", "\0", 3)]
    [InlineData("b", "", 1)]
    public void RangeForms(string key, string end, int count) =>
        _machine.RangeDone(key, end).Kvs.Should().HaveCount(count);

    [Fact]
    public void AnswerBeyondItsLimit_IsRefused()
    {
        RangeFields.TryRead(All().ToByteArray(), out var range).Should().BeTrue();
        using var view = _machine.Keys.OpenView();
        RangeEvaluator.Evaluate(view, range, new ByteWriter(), 20).Should().Be(EtcdErrors.ResponseTooLarge);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(70, 0)]
    [InlineData(70, 60)]
    public void List_GetsABufferOfItsSize(long limit, long minModRevision)
    {
        // The range response stays below 128 KiB, because larger buffers come from the pool, in sizes that are powers
        // of two.
        for (var i = 0; i < 100; i++)
            _machine.Put($"list/{i}", new string('v', 1000 + (2 * i)));
        var request = All();
        request.Limit = limit;
        request.MinModRevision = minModRevision;
        RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
        using var view = _machine.Keys.OpenView();
        var body = new ByteWriter();

        RangeEvaluator.Evaluate(view, range, body, int.MaxValue).Should().BeNull();

        (body.Capacity - body.WrittenCount).Should().BeLessThan(64);
        var tooSmall = new ByteWriter();
        RangeEvaluator
            .Evaluate(view, range, tooSmall, body.WrittenCount - 100)
            .Should()
            .Be(EtcdErrors.ResponseTooLarge);
        tooSmall.Capacity.Should().BeLessThan(1000);
    }

    private static RangeRequest All() => new() { Key = Machine.Bytes("\0"), RangeEnd = Machine.Bytes("\0") };

    private RangeResponse Done(RangeRequest request)
    {
        var (error, response) = _machine.Range(request);
        error.Should().BeNull();
        return response;
    }

    private static IEnumerable<string> KeysOf(RangeResponse response) =>
        response.Kvs.Select(pair => pair.Key.ToStringUtf8());
}
