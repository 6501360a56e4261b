using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class InflightsTests
{
    [Fact]
    public void Ring_ThatHasGrown_FreesEachMessageWithItsOwnBytes()
    {
        var window = new Inflights(messagesMax: 100, bytesMax: 10_000);
        for (var i = 1; i <= 40; i++)
            window.Add(new LogIndex((ulong)i), bytes: i);
        window.FreeUpTo(new LogIndex(37));
        (window.Count, window.Bytes).Should().Be((3, 38 + 39 + 40));
    }

    [Fact]
    public void Ring_GrowsAfterItHasWrapped_KeepsTheOrder()
    {
        var window = new Inflights(messagesMax: 12, bytesMax: 10_000);
        for (var i = 1; i <= 15; i++)
        {
            window.Add(new LogIndex((ulong)i), bytes: i);
            window.FreeUpTo(new LogIndex(i < 5 ? 0UL : 3));
        }

        window.IsFull.Should().BeTrue();
        for (var i = 4; i <= 15; i++)
        {
            var before = window.Bytes;
            window.FreeUpTo(new LogIndex((ulong)i));
            (window.Count, before - window.Bytes).Should().Be((15 - i, i));
        }
    }

    [Fact]
    public void Window_AtItsLimitOfBytes_IsFullUntilItIsCleared()
    {
        var window = new Inflights(messagesMax: 100, bytesMax: 10);
        window.Add(new LogIndex(1), bytes: 9);
        window.IsFull.Should().BeFalse();
        window.Add(new LogIndex(2), bytes: 1);
        window.IsFull.Should().BeTrue();
        window.Clear();
        (window.Count, window.Bytes, window.IsFull).Should().Be((0, 0, false));
    }
}
