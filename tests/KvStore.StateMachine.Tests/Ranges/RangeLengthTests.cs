using Google.Protobuf;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// Compares the response size that the key index predicts with the size of the real response, for random ranges over
/// keys of very different sizes.
/// </summary>
public sealed class RangeLengthTests : IDisposable
{
    private const int Keys = 200;

    private readonly Machine _machine = new();
    private readonly Random _random = new(1);

    public RangeLengthTests()
    {
        _machine.Grant(long.MaxValue, ttl: 1000);
        for (var i = 0; i < 2 * Keys; i++)
            Change();
    }

    public void Dispose() => _machine.Dispose();

    [Fact]
    public void Pieces_AreTheResponse_WhileTheKeysChange()
    {
        for (var round = 0; round < 100; round++)
        {
            var request = RandomRange().ToByteArray();
            var (expected, pieces) = Measure(request);
            pieces.BytesLeft.Should().Be(expected.Length);
            var sent = new List<byte>();
            var piece = new ByteWriter();
            var bytesMax = 100 + _random.Next(20_000);
            while (pieces.BytesLeft > 0)
            {
                Change();
                using var view = _machine.Keys.OpenView();
                piece.Clear();
                do pieces.Step(view, piece, bytesMax).Should().BeNull();
                while (!pieces.IsPieceComplete);
                piece.WrittenCount.Should().BeInRange(1, Math.Max(bytesMax, pieces.PairBytesMax + 16));
                sent.AddRange(piece.WrittenSpan);
            }

            sent.SequenceEqual(expected).Should().BeTrue($"round {round}");
        }
    }

    [Theory]
    [InlineData("k", "longer")]
    [InlineData("k", "")]
    [InlineData("other", "v")]
    public void Pieces_FromAStoreWithOtherPairs_AreAnError(string key, string value)
    {
        using Machine damaged = new(),
            repaired = new();
        damaged.Put("k", "v");
        repaired.Put(key, value);
        using var measured = damaged.Keys.OpenView();
        using var renewed = repaired.Keys.OpenView();
        RangePieces
            .Measure(measured, new RangeRequest { Key = Machine.Bytes("k") }.ToByteArray(), out var pieces)
            .Should()
            .BeNull();

        pieces!.Step(renewed, new ByteWriter(), 1000).Should().Be(EtcdErrors.Corrupt);
    }

    [Fact]
    public void BytesToBuild_AreEnough_ForEverySortAndTransaction()
    {
        using var view = _machine.Keys.OpenView();
        for (var round = 0; round < 300; round++)
        {
            var request = RandomRange();
            request.SortTarget = (RangeRequest.Types.SortTarget)_random.Next(5);
            request.SortOrder = (RangeRequest.Types.SortOrder)_random.Next(3);
            RangeFields.TryRead(request.ToByteArray(), out var range).Should().BeTrue();
            RangeEvaluator
                .Evaluate(view, range, new ByteWriter(), (int)RangeLength.BytesToBuild(view, range))
                .Should()
                .BeNull(request.ToString());

            var both = new TxnRequest
            {
                Success =
                {
                    new RequestOp { RequestRange = RandomRange() },
                    new RequestOp { RequestRange = request },
                },
            };
            TxnFields.TryRead(both.ToByteArray(), out var txn).Should().BeTrue();
            ReadOnlyTxn
                .Evaluate(view, txn, new ByteWriter(), (int)ReadOnlyTxn.BytesToBuild(view, txn), out _)
                .Should()
                .BeNull(both.ToString());
        }
    }

    private (byte[] Response, RangePieces Pieces) Measure(byte[] request)
    {
        using var view = _machine.Keys.OpenView();
        RangeFields.TryRead(request, out var range).Should().BeTrue();
        var body = new ByteWriter();
        RangeEvaluator.Evaluate(view, range, body, int.MaxValue).Should().BeNull();
        RangePieces.CanAnswer(request).Should().BeTrue();
        RangePieces.Measure(view, request, out var pieces).Should().BeNull();
        return (body.ToArray(), pieces!);
    }

    private RangeRequest RandomRange() =>
        new()
        {
            Key = Machine.Bytes(RandomKey()),
            RangeEnd = Machine.Bytes(
                _random.Next(8) switch
                {
                    0 => "",
                    1 => RandomKey(),
                    _ => "\0",
                }
            ),
            Limit = Sometimes(Keys),
            Revision = Sometimes(Keys),
            KeysOnly = _random.Next(3) == 0,
            MinModRevision = Sometimes(2 * Keys),
            MaxCreateRevision = Sometimes(2 * Keys),
        };

    private int Sometimes(int below) => _random.Next(3) == 0 ? _random.Next(below) : 0;

    private string RandomKey() =>
        $"{_random.Next(Keys):d3}" is var number && number[2] == '7' ? number.PadRight(150, '.') : number;

    private void Change()
    {
        if (_random.Next(8) == 0)
            _machine.Delete(RandomKey());
        else
            _machine.Put(
                RandomKey(),
                new string('v', _random.Next(1 << _random.Next(14))),
                lease: _random.Next(2) * long.MaxValue
            );
    }
}
