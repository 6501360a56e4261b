using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests changes that still await upload when --force-new-cluster moves a member to a new archive folder. They belong
/// in the old folder (AR-10 in ARCHIVE-FORMAT.md). Each test begins during an outage of the archive.
/// </summary>
public sealed class InheritedQueueTests
{
    private const ulong NewHistory = 0xB2;

    private static readonly ArchiveOptions _options = ArchivedCluster.Usual with
    {
        CheckInterval = TimeSpan.FromSeconds(1),
        GapTimeout = TimeSpan.FromSeconds(3),
    };

    private readonly ArchivedCluster _archive = new ArchivedCluster(3, _options).UntilArchived();
    private readonly List<(Revision Revision, DateTime Time, string State)> _states;
    private readonly TestMember _leader;

    public InheritedQueueTests()
    {
        _leader = _archive.Leader;
        _archive.IsStoreDown = true;
        _states = _archive.Write(3, valueBytes: 4000);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void WaitingChanges_ReachTheOldHistory_AlsoAfterARestart(bool ledBefore)
    {
        var survivor = _archive.Cluster.Members.First(member => member == _leader == ledBefore);
        KillAll();
        Force(survivor);
        _archive.Put();
        _archive.Run(1);
        survivor.LosePower();
        _archive.Start(survivor);
        _archive.IsStoreDown = false;
        _archive.Run(4);

        foreach (var (_, time, state) in _states)
            RestoreOld(new ArchiveMoment.AtTime(time)).Should().Be(state);
        RestoreOld(ArchiveMoment.Latest).Should().Be(_states[^1].State);
        InheritedOf(survivor).Should().BeEmpty();
        _archive.ShouldBeWholeAndCurrent();
        _archive.Read(static reader => reader.ReadLineage()).Parent.Should().Be(ArchivedCluster.DefaultHistory);
    }

    [Fact]
    public void OldClusterThatStillRuns_GetsNoUncommittedChange()
    {
        _archive.Cluster.Isolate(_leader);
        _leader.Put("never", "committed");
        _archive.Run(0.2);
        _leader.Kill();
        Force(_leader);
        _leader.Get("never").Should().Be("committed");
        _archive.WayOf(_leader).IsDown = false;
        _archive.Run(5);
        _leader.Kill();

        RestoreOld(new ArchiveMoment.AtRevision(_states[^1].Revision)).Should().Be(_states[^1].State);
        _archive.Put();
        _archive.IsStoreDown = false;
        _archive.UntilArchived().History.Should().Be(ArchivedCluster.DefaultHistory);
        _archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void ChangesThatTheMemberLacks_AreAGapAtTheEndOfTheOldHistory()
    {
        // Waits until the member has flushed its store. Otherwise it would recover the queued changes that the test
        // deletes below, by replaying its log.
        _archive.Run(70);
        KillAll();
        var queue = ArchivedCluster.QueueOf(_leader);
        _leader.Disk.Delete($"{queue}/{_leader.Disk.List(queue)[1]}");
        Force(_leader);
        _archive.IsStoreDown = false;
        _archive.Run(8);

        RestoreOld(new ArchiveMoment.AtTime(_states[0].Time)).Should().Be(_states[0].State);
        ArchiveMoment[] missing =
        [
            new ArchiveMoment.AtTime(_states[^1].Time),
            new ArchiveMoment.AtRevision(_states[^1].Revision),
            ArchiveMoment.Latest,
        ];
        foreach (var moment in missing)
            Invoking(() => RestoreOld(moment))
                .Should()
                .Throw<ArchiveException>()
                .WithMessage($"*are missing, up to revision {_states[^1].Revision}, from which history *b2 continues*");
        using var reader = OldReader();
        ArchiveVerification.Of(reader).Should().BeEquivalentTo(new { Gaps = 1, Faults = Array.Empty<string>() });
        InheritedOf(_leader).Should().BeEmpty();
    }

    [Fact]
    public void QueueThatContinuesAnother_IsKeptWhileTheStoreIsFull()
    {
        KillAll();
        Force(_leader);
        _archive.Run(1);
        _leader.Kill();
        // Splits the queue of unarchived changes into two directories, as a recovery after a crash leaves them: the
        // member's original queue, and a second queue with the last changes from its log.
        var first = InheritedOf(_leader).Single();
        var second = first[..^1] + "2";
        var lastFile = _leader.Disk.List(first).Last(static name => char.IsAsciiDigit(name[0]));
        _leader.Disk.CreateDirectory(second);
        _leader.Disk.Rename($"{first}/{lastFile}", $"{second}/{lastFile}");
        _archive.Start(_leader);
        _archive.Store.CapacityBytes = _archive.Store.UsedBytes;
        _archive.IsStoreDown = false;
        _archive.Run(10);

        _archive.Store.CapacityBytes = long.MaxValue;
        _archive.Run(10);
        RestoreOld(ArchiveMoment.Latest).Should().Be(_states[^1].State);
        InheritedOf(_leader).Should().BeEmpty();
    }

    [Fact]
    public void OldHistoryThatIsNotMountedYet_GetsItsChangesLater()
    {
        KillAll();
        var hidden = _archive.Store.Copy();
        _archive.Store.Objects.Clear();
        Force(_leader);
        _archive.IsStoreDown = false;
        _archive.Run(10);
        _archive.Store.Names(ArchiveNames.Folder(ArchivedCluster.DefaultHistory)).Should().BeEmpty();

        foreach (var (name, content) in hidden.Objects)
            _archive.Store.Objects[name] = content;
        _archive.Run(5);
        RestoreOld(ArchiveMoment.Latest).Should().Be(_states[^1].State);
    }

    private static List<string> InheritedOf(TestMember member) =>
        new QueueDirectory(member.Disk, ArchivedCluster.QueueOf(member)).InheritedPaths();

    private void KillAll()
    {
        foreach (var member in _archive.Cluster.Members)
            member.Kill();
    }

    private void Force(TestMember member)
    {
        var usual = member.BeforeStart;
        member.BeforeStart = (platform, options) => usual(platform, options with { ForcesNewCluster = true });
        _archive.HistoryAtStart = NewHistory;
        _archive.Start(member);
        member.BeforeStart = usual;
    }

    private ArchiveReader OldReader() => new(_archive.Store, ArchivedCluster.DefaultHistory, _archive.Keys);

    private string RestoreOld(ArchiveMoment moment)
    {
        using var reader = OldReader();
        return StateText.Of(ArchiveReplay.To(reader, moment));
    }
}
