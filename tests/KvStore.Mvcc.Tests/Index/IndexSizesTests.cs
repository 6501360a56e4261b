using KvStore.Primitives;

namespace KvStore.Mvcc.Tests;

/// <summary>
/// Tests the index's size figures with long values. The model tests (<see cref="StoreScript"/>) check these figures
/// only with short values.
/// </summary>
public sealed class IndexSizesTests
{
    [Fact]
    public void Measure_LengthsAroundEachStepOfTheirEncoding_IsKeyPlusValue()
    {
        var writer = new StoreScript(seed: 1, keys: 1).Store.Writer;
        var bytes = new byte[(1 << 21) + 2];
        int[] lengths =
        [
            0,
            1,
            .. Enumerable.Range(124, 8),
            .. Enumerable.Range(16380, 8),
            .. Enumerable.Range((1 << 21) - 3, 5),
        ];
        RangeSize all = default;
        for (var i = 0; i < lengths.Length; i++)
        {
            var key = bytes.AsSpan(0, 120 + i);
            writer.BeginTxn();
            writer.Put(key, bytes.AsSpan(0, lengths[i]), new LeaseId((i % 3) - 1));
            writer.EndTxn();

            var size = new RangeSize(1, key.Length + lengths[i]);
            all = all.Plus(size);
            writer.Measure(key, []).Should().Be(size);
            writer.Measure([0], [0]).Should().Be(all);
        }
    }
}
