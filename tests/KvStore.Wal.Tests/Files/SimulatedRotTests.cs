using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Wal.Tests;

/// <summary>The simulator's operator must be able to undo all rot, or a member rightly stays down for ever.</summary>
public sealed class SimulatedRotTests
{
    [Theory]
    [InlineData(0, 0)]
    [InlineData(0, 5)]
    public void MendRot_RestoresAByteThatRottedTwice(int firstBit, int secondBit)
    {
        byte[] content = [1, 2, 3];
        var disk = new SimulatedDisk(new Prng(1));
        disk.WriteAll("/file", content);
        disk.Rot("/file", offset: 1, firstBit);
        disk.Rot("/file", offset: 1, secondBit);

        disk.MendRot();

        disk.ReadAll("/file").Should().Equal(content);
        disk.CopyOfDurable().ReadAll("/file").Should().Equal(content);
    }
}
