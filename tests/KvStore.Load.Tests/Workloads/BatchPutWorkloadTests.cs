using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Load.Tests;

public sealed class BatchPutWorkloadTests
{
    [Theory]
    [InlineData(250, 256, 3)] // A batch has 100 puts, because servers refuse more than 128 operations.
    [InlineData(50, 10_240, 2)] // A batch has 25 puts, to stay within 256 KiB.
    [InlineData(2, 1_048_576, 2)]
    public void Batches_WriteEveryKeyOnce(long count, int valueBytes, long calls)
    {
        var keys = new KeySpace
        {
            Prefix = "b/",
            Count = count,
            ValueBytes = valueBytes,
        };
        var batches = new BatchPutWorkload(keys, new CallOptions());
        var random = new Prng(1);

        var puts = Enumerable
            .Range(0, (int)batches.Calls)
            .SelectMany(number => TxnRequest.Parser.ParseFrom(batches.Batch(number, random)).Success)
            .Select(operation => operation.RequestPut)
            .ToList();

        batches.Calls.Should().Be(calls);
        puts.Select(put => put.Key).Should().Equal(Enumerable.Range(0, (int)count).Select(number => keys.Key(number)));
        Assert.All(puts, put => put.Value.Length.Should().Be(valueBytes));
        puts.Select(put => put.Value).Distinct().Should().HaveCount(puts.Count);
    }
}
