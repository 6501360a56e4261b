using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using static KvStore.Protocol.Etcd.RangeRequest.Types;

namespace KvStore.StateMachine.Tests;

/// <summary>The memory for sorting a range's result counts against the size limit of the response.</summary>
public sealed class RangeSortTests : IDisposable
{
    private const int Keys = 1000;

    private readonly Machine _machine = new();

    public RangeSortTests()
    {
        var chance = new Random(1);
        foreach (var key in Enumerable.Range(0, 2 * Keys).OrderBy(_ => chance.Next()))
            _machine.Put($"k{key % Keys}", $"value {chance.Next(50)}");
    }

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(40, true)]
    public void WithALimit_NeedsMemoryOnlyForThatMany(int limit, bool keysOnly)
    {
        foreach (
            var (target, order) in Enum.GetValues<SortTarget>()
                .SelectMany(static target => new[] { (target, SortOrder.Ascend), (target, SortOrder.Descend) })
        )
        {
            var request = new RangeRequest(All())
            {
                SortTarget = target,
                SortOrder = order,
                KeysOnly = keysOnly,
            };
            var whole = Evaluate(request, int.MaxValue, out _);
            request.Limit = limit;

            var first = Evaluate(request, bytesMax: 8000, out var error);

            error.Should().BeNull();
            (first.Kvs.SequenceEqual(whole.Kvs.Take(limit)), first.More, first.Count)
                .Should()
                .Be((true, true, Keys), $"{target} {order}");
        }
    }

    /// <summary>The response alone fits into the limit, but not together with the memory for sorting.</summary>
    [Fact]
    public void WithoutALimit_CountsEachPair()
    {
        var request = new RangeRequest(All()) { SortTarget = SortTarget.Mod, SortOrder = SortOrder.Descend };
        Evaluate(request, int.MaxValue, out _).CalculateSize().Should().BeLessThan(40_000);

        Evaluate(request, bytesMax: 40_000, out var error);

        error.Should().Be(EtcdErrors.ResponseTooLarge);
    }

    /// <summary>The values are read in several batches, each in the order of writing, and many are equal.</summary>
    [Theory]
    [InlineData(SortOrder.Ascend, 0)]
    [InlineData(SortOrder.Ascend, 500)]
    [InlineData(SortOrder.Descend, 500)]
    public void ByValue_OfALongList_KeepsEqualValuesInKeyOrder(SortOrder order, int limit)
    {
        var chance = new Random(2);
        foreach (var keys in Enumerable.Range(0, 17_000).OrderBy(_ => chance.Next()).Chunk(100))
        {
            var puts = keys.Select(key => new PutRequest
            {
                Key = Machine.Bytes($"k{key}"),
                Value = Machine.Bytes($"value {chance.Next(50)}"),
            });
            _machine.TxnDone(new TxnRequest { Success = { puts.Select(put => new RequestOp { RequestPut = put }) } });
        }

        var pairs = Evaluate(All(), int.MaxValue, out _).Kvs;
        var expected =
            order == SortOrder.Ascend
                ? pairs.OrderBy(static pair => pair.Value.ToStringUtf8(), StringComparer.Ordinal)
                : pairs.OrderByDescending(static pair => pair.Value.ToStringUtf8(), StringComparer.Ordinal);
        var request = new RangeRequest(All())
        {
            SortTarget = SortTarget.Value,
            SortOrder = order,
            Limit = limit,
        };

        var sorted = Evaluate(request, int.MaxValue, out _).Kvs;

        sorted.SequenceEqual(expected.Take(limit == 0 ? pairs.Count : limit)).Should().BeTrue();
    }

    private static RangeRequest All() =>
        new() { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") };

    private RangeResponse Evaluate(RangeRequest request, int bytesMax, out EtcdError? error)
    {
        RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
        using var view = _machine.Keys.OpenView();
        var body = new ByteWriter();
        error = RangeEvaluator.Evaluate(view, range, body, bytesMax);
        return RangeResponse.Parser.ParseFrom(error is null ? body.WrittenSpan : default);
    }
}
