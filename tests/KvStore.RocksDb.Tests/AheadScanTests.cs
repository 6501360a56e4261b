using KvStore.Platform;

namespace KvStore.RocksDb.Tests;

public sealed class AheadScanTests
{
    [Theory]
    [InlineData(0, 10)]
    [InlineData(1, 0)]
    [InlineData(3, 1 << 20)]
    [InlineData(20_000, 100)]
    public void MoveNext_SomePairs_GivesThemInOrder(int pairs, int valueBytes)
    {
        using var scan = new AheadScan(new Numbers(pairs, valueBytes));
        for (var i = 0; i < pairs; i++)
        {
            scan.MoveNext().Should().BeTrue();
            scan.Key.ToArray().Should().Equal(Numbers.Bytes(i, 4));
            scan.Value.ToArray().Should().Equal(Numbers.Bytes(i, valueBytes));
        }

        scan.MoveNext().Should().BeFalse();
        scan.MoveNext().Should().BeFalse();
    }

    [Fact]
    public void MoveNext_TheStoreFails_ThrowsAfterTheChunksBeforeIt()
    {
        using var scan = new AheadScan(new Numbers(20_000, 100) { FailsAt = 10_000 });
        var read = 0;
        var failure = Invoking(() =>
            {
                while (scan.MoveNext())
                    read++;
            })
            .Should()
            .ThrowExactly<StorageException>()
            .Which;
        failure.Message.Should().Be("the disk is gone");
        read.Should().BeInRange(1, 10_000);
        Invoking(() => scan.MoveNext()).Should().ThrowExactly<StorageException>();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(5000)]
    public void Dispose_BeforeTheEnd_EndsTheScanBehindIt(int read)
    {
        var numbers = new Numbers(1_000_000, 100);
        var scan = new AheadScan(numbers);
        for (var i = 0; i < read; i++)
            scan.MoveNext().Should().BeTrue();
        scan.Dispose();
        numbers.IsDisposed.Should().BeTrue();
        numbers.Given.Should().BeInRange(read, 20_000);
    }

    private sealed class Numbers(int count, int valueBytes) : IStoreScan
    {
        private int _at = -1;

        public int? FailsAt { get; init; }

        public int Given => _at + 1;

        public bool IsDisposed { get; private set; }

        public ReadOnlySpan<byte> Key => Bytes(_at, 4);

        public ReadOnlySpan<byte> Value => Bytes(_at, valueBytes);

        public static byte[] Bytes(int number, int length)
        {
            var bytes = new byte[length];
            for (var i = 0; i < length; i++)
                bytes[i] = (byte)(number >> (i % 4 * 8));
            return bytes;
        }

        public bool MoveNext()
        {
            if (_at + 1 == FailsAt)
                throw new StorageException("the disk is gone");
            return ++_at < count;
        }

        public void Dispose() => IsDisposed = true;
    }
}
