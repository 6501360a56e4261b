using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Archive.Tests;

/// <summary>
/// A cluster that runs on copied data directories uses the same archive folder as the original cluster, but has
/// different entries at the same log indexes (AR-7 in ARCHIVE-FORMAT.md).
/// </summary>
public sealed class CopiedClusterTests
{
    [Fact]
    public void OlderCopy_BeginsAHistoryOfItsOwn_BeforeItChangesAnything()
    {
        var original = new ArchivedCluster(1).UntilArchived();
        original.Write(2);
        var objects = original.UntilArchived().Store.Names("");

        var copy = new ArchivedCluster(1, store: original.Store, seed: 2);
        copy.Run(2);

        copy.History.Should().NotBe(original.History);
        copy.Health(copy.Leader).Should().BeEquivalentTo(new { Gaps = 1, Problem = default(string) });
        copy.Of(copy.Leader).Events.Should().ContainSingle(seen => seen.Kind == ArchiveEvent.Branched);
        copy.Write(4);
        copy.UntilArchived().ShouldBeWholeAndCurrent();
        copy.Read(reader => reader.ReadLineage()).Should().Be(new ArchiveLineage(copy.History, 0, default));
        original.Store.Names(ArchiveNames.Folder(original.History)).Should().Equal(objects);
    }

    [Fact]
    public void CopyArchivesFirst_TheOriginalGoesOnInOneNewHistory_AlsoAfterRestartsAndWithOtherLeaders()
    {
        var original = new ArchivedCluster(3).UntilArchived();
        var copy = new ArchivedCluster(3, store: original.Store).UntilArchived();
        copy.Leader.NextRequest();
        copy.Write(1, valueBytes: 3);
        original.Write(4);
        var branch = original.UntilArchived().History;

        foreach (var member in original.Cluster.Members)
        {
            member.LosePower();
            original.Start(member);
            original.Write(2);
        }

        original.Cluster.Members.ToList().ForEach(original.RestartIdle);
        original.Write(2);
        original.Cluster.Members.Select(member => original.Health(member).History).Should().AllBeEquivalentTo(branch);
        original.Store.ListFolders().Should().HaveCount(2);
        original.UntilArchived().ShouldBeWholeAndCurrent();
        copy.History.Should().Be(ArchivedCluster.DefaultHistory);
        copy.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void FollowerThatMissedTheBranch_LearnsItAfterItsUpgrade_AndBeginsNoOtherHistoryWhenItLeads()
    {
        var original = new ArchivedCluster(3).UntilArchived();
        var copy = new ArchivedCluster(3, store: original.Store).UntilArchived();
        var follower = original.Cluster.Members.First(member => member != original.Leader);
        var upgraded = follower.BeforeStart;
        follower.BeforeStart = (platform, options) =>
            (platform with { Changes = new WithoutBranches(upgraded(platform, options).Item1.Changes!) }, options);
        follower.Kill();
        original.Start(follower);
        copy.Leader.NextRequest();
        copy.Write(1, valueBytes: 3);
        original.Write(4);
        var branch = original.UntilArchived().Health(original.Leader).History;
        original.Health(follower).History.Should().NotBe(branch);

        follower.BeforeStart = upgraded;
        original.RestartIdle(follower);
        original.Run(10);

        original
            .Health(follower)
            .Should()
            .BeEquivalentTo(
                new
                {
                    History = branch,
                    Problem = default(string),
                    Lag = TimeSpan.Zero,
                }
            );
        for (var leader = original.Leader; leader != follower; leader = original.Leader)
        {
            leader.Kill();
            original.Write(1);
            original.Start(leader);
            original.Write(1);
        }

        original.Write(1);
        original.Store.ListFolders().Should().HaveCount(2);
        original.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void LoneMemberCrashesAfterItsBranch_ItFindsThatInItsLog()
    {
        var original = new ArchivedCluster(1).UntilArchived();
        original.Write(2);
        var copy = new ArchivedCluster(1, store: original.UntilArchived().Store, seed: 2);
        copy.Write(2);
        var member = copy.UntilArchived().Leader;
        var branch = copy.History;

        member.LosePower();
        copy.Start(member);
        copy.Write(2);

        copy.History.Should().Be(branch);
        copy.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Copy_IsRecognized_WhenItsQueueNoLongerReachesTheArchivesEnd(int restarts)
    {
        var original = new ArchivedCluster(1).UntilArchived();
        original.Write(2);
        var objects = original.UntilArchived().Store.Names("");
        var copy = new ArchivedCluster(1, store: original.Store, seed: 2) { IsStoreDown = true };
        copy.Leader.NextRequest();
        for (var i = 0; i < restarts; i++)
        {
            copy.Write(4);
            copy.RestartIdle(copy.Leader);
        }

        copy.IsStoreDown = false;
        copy.Write(3);

        copy.History.Should().NotBe(original.History);
        copy.UntilArchived().ShouldBeWholeAndCurrent();
        original.Store.Names(ArchiveNames.Folder(original.History)).Should().Equal(objects);
        original.Write(1);
        original.UntilArchived().ShouldBeWholeAndCurrent();
    }

    /// <summary>
    /// An ArchiveBranch command moves the cluster to a new archive folder, and counts only up to the log index
    /// IndexMax. It can get a later index if a replaced leader's proposal reaches the new leader.
    /// </summary>
    [Fact]
    public void BranchAfterItsLastIndex_IsIgnored()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        var branch = new Protocol.Commands.ArchiveBranch
        {
            ClusterHistory = ArchivedCluster.DefaultHistory,
            History = 7,
            IndexMax = archive.Leader.Status.LastIndex.Value,
        };

        archive.Do(CommandKind.MemberAttributes, new Protocol.Commands.MemberAttributes { ArchiveBranch = branch });
        archive.Run(1);

        archive.History.Should().Be(ArchivedCluster.DefaultHistory);
    }

    /// <summary>
    /// Acts as the archiver of an earlier release, which ignores the command that moves a cluster to a new archive
    /// folder (ArchiveBranch).
    /// </summary>
    private sealed class WithoutBranches(IChangeObserver archive) : IChangeObserver
    {
        public void OnForced(LogIndex committed, bool removesMembers) => archive.OnForced(committed, removesMembers);

        public long NowMicros => archive.NowMicros;

        public void OnStore(IOrderedStore store, LogIndex applied, Revision current) =>
            archive.OnStore(store, applied, current);

        public void OnApplied(in LogEntry entry, StoreBatch.Reader rows, Revision revision)
        {
            if (
                !CommandFields.TryRead(entry.Data.Span, out var command)
                || command.Kind != CommandKind.MemberAttributes
            )
                archive.OnApplied(entry, rows, revision);
        }

        public void BeforeCommit(StoreBatch batch, LogIndex applied) => archive.BeforeCommit(batch, applied);
    }
}
