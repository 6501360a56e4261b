using System.Numerics;
using KvStore.Primitives;

namespace KvStore.StateMachine.Tests;

public sealed class Crc32CTests
{
    [Fact]
    public void Sum_OfAnyLengthAndStart_IsThatOfOneByteAfterTheOther()
    {
        const uint Earlier = 0x1234_5678;
        var data = new byte[10_000];
        new Random(1).NextBytes(data);
        var expected = ~Earlier;
        for (var length = 1; length < data.Length; length++)
        {
            expected = BitOperations.Crc32C(expected, data[length]);
            Assert.Equal(~expected, Crc32C.Append(Earlier, data.AsSpan(1, length)));
        }
    }
}
