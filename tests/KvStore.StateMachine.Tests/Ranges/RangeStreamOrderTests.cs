using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Tests streamed ranges with a sort target but no sort order, as `--sort-by VALUE` sends them. etcd accepts such
/// requests.
/// </summary>
public sealed class RangeStreamOrderTests : IDisposable
{
    private readonly Machine _machine = new();

    public void Dispose() => _machine.Dispose();

    [Theory]
    [InlineData(10, 0, true)]
    [InlineData(10, 3, true)]
    [InlineData(40, 10, true)]
    [InlineData(11, 0, false)]
    [InlineData(40, 11, false)]
    public void SmallAnswer_IsSortedAsARangeIs_AndAnotherComesInTheOrderOfKeys(int keys, int limit, bool isSorted)
    {
        for (var i = 0; i < keys; i++)
            _machine.Put($"k{i:d3}", $"{keys - i:d3}");
        var request = new RangeRequest
        {
            Key = Machine.Bytes("k"),
            RangeEnd = Machine.Bytes("l"),
            Limit = limit,
            SortTarget = RangeRequest.Types.SortTarget.Value,
        };
        var (_, range) = _machine.Range(request);
        var merged = Stream(request, bytesTarget: 10_000);
        (merged.Count, merged.More).Should().Be((range!.Count, range.More));
        if (isSorted)
            merged.Kvs.Should().Equal(range.Kvs);
        else
            merged
                .Kvs.Select(pair => pair.Key.ToStringUtf8())
                .Should()
                .Equal(Enumerable.Range(0, range.Kvs.Count).Select(i => $"k{i:d3}"));
    }

    /// <summary>A result that exceeds one chunk is not buffered for sorting, even if it has few keys.</summary>
    [Fact]
    public void SmallAnswer_OfLargeValues_ComesInTheOrderOfKeys()
    {
        foreach (var key in new[] { "k1", "k2", "k3" })
            _machine.Put(key, new string((char)('z' - key[1]), 1_000));
        var request = new RangeRequest
        {
            Key = Machine.Bytes("k"),
            RangeEnd = Machine.Bytes("l"),
            SortTarget = RangeRequest.Types.SortTarget.Value,
        };
        Stream(request, bytesTarget: 500).Kvs.Select(pair => pair.Key.ToStringUtf8()).Should().Equal("k1", "k2", "k3");
    }

    private RangeResponse Stream(RangeRequest request, int bytesTarget)
    {
        RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
        RequestValidator.CheckStream(range).Should().BeNull();
        var stream = new RangeStream(range, bytesTarget);
        var merged = new RangeResponse();
        while (!stream.IsFinished)
        {
            using var view = _machine.Keys.OpenView();
            var body = new ByteWriter();
            stream.Next(view, body).Should().BeNull();
            merged.MergeFrom(body.WrittenSpan.ToArray());
        }

        return merged;
    }
}
