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
}
