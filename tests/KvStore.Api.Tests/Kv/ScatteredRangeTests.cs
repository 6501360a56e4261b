using Google.Protobuf;
using KvStore.Grpc.Server;
using KvStore.Protocol.Etcd;

namespace KvStore.Api.Tests;

/// <summary>Lists 1.5 MB of small values on a real node. Large pieces must take only memory that is spare.</summary>
public sealed class ScatteredRangeTests
{
    private const int Keys = 5000;
    private const int PieceBytes = 64 << 10;

    /// <summary>A piece counts twice in the budget.</summary>
    private const int UsualHold = 2 * PieceBytes;

    private static readonly RangeRequest _list = new()
    {
        Key = ByteString.CopyFromUtf8("k"),
        RangeEnd = ByteString.CopyFromUtf8("l"),
    };

    [Theory]
    [InlineData(64 << 20, true, 4 << 20)]
    [InlineData(4 << 20, true, 1 << 20)]
    [InlineData(900 << 10, true, UsualHold)]
    [InlineData(64 << 20, false, UsualHold)]
    public async Task List_HasLargePieces_IfItIsScatteredAndMemoryIsSpare(int budgetBytes, bool isScattered, int held)
    {
        var budget = new SharedBudget(budgetBytes, new FakeTimeProvider());
        await using var host = await ServeAsync(budget, isScattered);

        using var slow = await PausedCall.BeginAsync(host, "KV/Range", _list);

        budget.HeldBytes.Should().Be(held);
        AssertComplete(await slow.FinishAsync());
    }

    [Fact]
    public async Task SlowReaders_TakeAQuarterOfTheBudgetAtMost_ForLargePieces()
    {
        var budget = new SharedBudget(16 << 20, new FakeTimeProvider());
        await using var host = await ServeAsync(budget, isScattered: true);

        using var first = await PausedCall.BeginAsync(host, "KV/Range", _list);
        using var second = await PausedCall.BeginAsync(host, "KV/Range", _list);

        budget.HeldBytes.Should().Be((4 << 20) + UsualHold);
        AssertComplete(await second.FinishAsync());
        AssertComplete(await first.FinishAsync());
    }

    private static async Task<ApiHost> ServeAsync(SharedBudget budget, bool isScattered)
    {
        var options = new ApiOptions
        {
            Time = new FakeTimeProvider(),
            Memory = new() { PieceBytes = PieceBytes, ChunkBytesMax = PieceBytes },
        };
        var calls = new PendingCalls(options);
        var host = await ApiHost.ServeAsync(new SingleNode(calls), calls, options, answers: budget);
        var numbers = Enumerable.Range(0, Keys).ToArray();
        if (isScattered)
            new Random(1).Shuffle(numbers);
        foreach (var group in numbers.Chunk(100))
        {
            var puts = group.Select(static number => new RequestOp
            {
                RequestPut = KvServiceTests.Put($"k{number:d4}", ValueOf(number)),
            });
            await host.CallAsync<TxnResponse>("KV/Txn", new TxnRequest { Success = { puts } });
        }

        return host;
    }

    private static string ValueOf(int number) => $"{number}".PadRight(280, 'v');

    private static void AssertComplete(byte[]? response) =>
        RangeResponse
            .Parser.ParseFrom(response)
            .Kvs.Select(static pair => pair.Value.ToStringUtf8())
            .Should()
            .Equal(Enumerable.Range(0, Keys).Select(ValueOf));
}
