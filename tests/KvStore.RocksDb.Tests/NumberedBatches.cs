using System.Buffers.Binary;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>
/// Writes batches so that one number determines the store's content: batch n puts key n, deletes key n − 50 and sets a
/// counter. A test can thus check that a store holds exactly the first n batches.
/// </summary>
internal static class NumberedBatches
{
    private const int Kept = 50;

    public static void WriteUntilKilled(string directory, int flushEvery, TextWriter report)
    {
        using var store = RocksOrderedStore.Open(directory, RocksOrderedStoreContractTests.Small);
        var batch = new StoreBatch();
        for (var number = Last(store) + 1; ; number++)
        {
            batch.Clear();
            batch.Put(Key(number), Value(number));
            batch.Delete(Key(number - Kept));
            batch.Put("n"u8, Key(number));
            store.Write(batch);
            if (number % flushEvery != 0)
                continue;
            report.WriteLine($"flushing {number}");
            report.Flush();
            store.Flush();
            report.WriteLine($"flushed {number}");
            report.Flush();
        }
    }

    /// <summary>
    /// Asserts that the store holds exactly the result of the first n batches, for some n, and returns n.
    /// </summary>
    public static int AssertIsAPrefix(IOrderedStore store)
    {
        var last = Last(store);
        using var scan = store.Scan("R"u8, "S"u8);
        for (var number = Math.Max(1, last - Kept + 1); number <= last; number++)
        {
            scan.MoveNext().Should().BeTrue();
            scan.Key.SequenceEqual(Key(number)).Should().BeTrue();
            scan.Value.SequenceEqual(Value(number)).Should().BeTrue();
        }

        scan.MoveNext().Should().BeFalse();
        return last;
    }

    private static int Last(IOrderedStore store)
    {
        var counter = new ByteWriter();
        return store.TryGet("n"u8, counter) ? BinaryPrimitives.ReadInt32BigEndian(counter.WrittenSpan[5..]) : 0;
    }

    private static byte[] Key(int number) => OrderedStoreModel.RevisionKey((ulong)Math.Max(number, 0), sub: 0);

    private static byte[] Value(int number)
    {
        var value = new byte[256 + (number % 1000)];
        new Prng((ulong)number).Fill(value);
        return value;
    }
}
