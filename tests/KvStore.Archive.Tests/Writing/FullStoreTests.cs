using KvStore.Archive.Stores;
using KvStore.Platform;

namespace KvStore.Archive.Tests;

/// <summary>Tests archive stores that are full, refuse deletions, or have high latency.</summary>
public sealed class FullStoreTests
{
    [Fact]
    public void BaseThatDoesNotFit_GivesItsSpaceBack_AndIsTriedLessAndLess()
    {
        var archive = new ArchivedCluster(1, keys: ArchivedCluster.KeysOf('1')).UntilArchived();
        archive.Fill(40);
        var parts = archive.UntilArchived().Store.Names("/parts/");
        archive.Store.CapacityBytes = archive.Store.UsedBytes + 25_000;
        archive.Keys = ArchivedCluster.KeysOf('2', '1');
        archive.Run(2);
        archive.Fill(15);
        archive.Run(1);

        archive.ShouldBeWholeAndCurrent();
        archive.Store.Names("/parts/").Should().Equal(parts);
        archive.Run(2400);
        archive
            .Health(archive.Leader)
            .Should()
            .Match<ArchiveHealth>(static health =>
                health.Failures < 10 && health.Problem!.StartsWith("the store has no room for a new base")
            );

        archive.Store.CapacityBytes = long.MaxValue;
        archive.Run(2700);
        archive.Restore(keys: ArchivedCluster.KeysOf('2')).Should().Be(archive.State);
    }

    [Fact]
    public void MergeThatDoesNotFit_GivesItsSpaceBack()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Fill(40);
        archive.UntilArchived().Store.CapacityBytes = archive.Store.UsedBytes + 20_000;
        archive.Run(310);

        archive.Of(archive.Leader).Events.Should().Contain(static happened => happened.Kind == ArchiveEvent.Merged);
        archive.Store.Names("/merged/").Should().BeEmpty();
        archive.Fill(5);
        archive.Run(1);
        archive.ShouldBeWholeAndCurrent();

        archive.Run(2 * 3600);
        archive.Store.Names("/changes/").Should().ContainSingle("it merges in portions");
        archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void OldObjects_AreRemoved_WhileNoBaseFits()
    {
        var options = ArchivedCluster.Hurried with
        {
            Retention = TimeSpan.FromSeconds(60),
            BaseInterval = TimeSpan.FromSeconds(10),
        };
        var archive = new ArchivedCluster(1, options).UntilArchived();
        archive.Fill(40);
        archive.Write(25);
        var bases = archive.Store.Names("/bases/");
        archive.Store.CapacityBytes = 0;
        var member = archive.Leader;
        member.Kill();
        archive.Start(member);
        archive.Write(100);

        bases.Should().HaveCountGreaterThan(2);
        archive.Store.Names("/bases/").Should().Equal(bases[^1]);
    }

    [Fact]
    public void RefusedDeletions_AreNoFailure_AndAreMadeUpFor()
    {
        var archive = new ArchivedCluster(
            1,
            ArchivedCluster.Hurried with
            {
                Retention = TimeSpan.FromSeconds(5),
            }
        ).UntilArchived();
        archive.Store.RefusesDeletions = true;
        archive.Write(30);

        archive.UntilArchived().Health(archive.Leader).Failures.Should().Be(0);
        archive
            .Of(archive.Leader)
            .Events.Should()
            .Contain(static happened => happened.Kind == ArchiveEvent.DeletionRefused);
        archive.ShouldBeWholeAndCurrent();
        var listed = archive.Store.ListedSegments;
        archive.Run(2.5);
        (archive.Store.ListedSegments - listed)
            .Should()
            .BeLessThan(archive.Store.Names("/changes/").Count, "a round has two listings");

        archive.Store.RefusesDeletions = false;
        archive.Write(1);
        archive.Run(30);
        archive.Store.Names("/bases/").Should().ContainSingle();
        archive.Store.Names("/changes/").Should().ContainSingle();
    }

    [Fact]
    [Trait("Tier", "e2e")]
    public void Upkeep_ReadsAndDeletesInGroups()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Write(640);

        archive.Store.Objects.Should().NotContainKey(ArchiveNames.OfSegment(archive.History, 500));
        archive.GroupSizes.Average().Should().BeGreaterThan(15);
    }

    [Fact]
    public void CallsOfAGroup_RunAtOnce()
    {
        using var all = new Barrier(3);
        using var store = new ParallelStore(new BarrierStore(all));

        store.ReadAll(["a", "bb", "ccc"]).Select(static content => content!.Length).Should().Equal(1, 2, 3);
        Invoking(() => store.DeleteAll(["a", "bb", "ccc"])).Should().Throw<StorageException>();
    }

    /// <summary>
    /// A store whose calls block until all calls of the batch have begun, which proves that they run in parallel.
    /// </summary>
    private sealed class BarrierStore(Barrier all) : IArchiveStore
    {
        public byte[]? Read(string name) =>
            all.SignalAndWait(TimeSpan.FromMinutes(1)) ? new byte[name.Length] : throw new TimeoutException();

        public void Delete(string name) => throw new StorageException($"{Read(name)} is locked");

        public bool TryCreate(string name, ReadOnlyMemory<byte> content) => throw new NotSupportedException();

        public IReadOnlyList<ListedObject> List(string folder, string after) => throw new NotSupportedException();

        public IReadOnlyList<string> ListFolders() => throw new NotSupportedException();
    }
}
