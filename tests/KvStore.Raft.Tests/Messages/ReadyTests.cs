using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class ReadyTests
{
    [Fact]
    public void Ready_WithAnyOneKindOfWork_IsNotEmptyUntilItIsCleared()
    {
        Action<Ready>[] works =
        [
            ready => ready.HardState = new HardState(),
            ready => ready.AppendList.Add(default),
            ready => ready.ApplyList.Add(default),
            ready => ready.NowList.Add(default),
            ready => ready.FromDiskList.Add(default),
            ready => ready.AfterPersistList.Add(default),
            ready => ready.ReadList.Add(default),
            ready => ready.RefusedList.Add(1),
            ready => ready.SnapshotList.Add(default),
            ready => ready.TraceList.Add(default),
            ready => ready.SnapshotToInstall = new SnapshotMetadata(),
            ready => ready.LeaderChanged = true,
        ];

        Assert.All(works, addWork =>
        {
            var ready = new Ready { NeedsPersist = true, PersistMark = new PersistMark(1) };
            addWork(ready);
            ready.IsEmpty.Should().BeFalse();
            ready.Clear();
            (ready.IsEmpty, ready.NeedsPersist, ready.PersistMark.Sequence).Should().Be((true, false, 0UL));
        });
    }
}
