using KvStore.Simulation;

namespace KvStore.Archive.Tests;

/// <summary>
/// A member that has written an archive finds the archive's directory empty, as when a mount is missing.
/// </summary>
public sealed class LateMountTests
{
    private readonly ArchivedCluster _archive = new(1, ArchivedCluster.Hurried);
    private readonly MemoryArchiveStore _real;

    public LateMountTests()
    {
        _archive.UntilArchived().Write(20);
        _archive.Run(120);
        _real = _archive.Store.Copy();
    }

    private ArchiveHealth Health => _archive.Health(_archive.Leader);

    [Fact]
    public void MountComesInTime_NothingIsWrittenBeforeIt_AndNothingIsLost()
    {
        RestartUnmounted();
        _archive.Write(30);

        _archive.Store.Objects.Should().BeEmpty();
        Health.Problem.Should().Contain("is it mounted?");
        Health.Lag.TotalSeconds.Should().BeGreaterThan(29);
        Mount();
        _archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    /// <summary>
    /// The member begins a new archive in an empty mount point, and then the real archive is mounted over it. The
    /// numbers of the member's next uploads look unused there, because the objects with those numbers were merged and
    /// deleted (AR-2 in ARCHIVE-FORMAT.md).
    /// </summary>
    [Fact]
    public void MountComesTooLate_ANewArchiveCountsAsAGap_AndTheBusyWriterFindsTheRealEnd()
    {
        RestartUnmounted();
        _archive.Run(122);
        _archive.Write(2);

        _archive.UntilArchived().ShouldBeWholeAndCurrent();
        Health.Gaps.Should().Be(1);
        Mount();
        _archive.Write(4);
        _archive.UntilArchived().Restore().Should().Be(_archive.State);
    }

    [Fact]
    public void MountComesTooLate_NoSegmentOfTheNewArchiveGetsIntoTheRealOne()
    {
        _archive.Options = ArchivedCluster.Usual;
        RestartUnmounted();
        _archive.Run(125);
        _archive.Write(2);
        _archive.UntilArchived();

        Mount();
        _archive.Write(4);

        static bool IsSegment(string name) => name.Contains("/changes/", StringComparison.Ordinal);
        var end = _real.Names("").Last(IsSegment);
        _archive
            .Store.Names("")
            .Where(IsSegment)
            .Except(_real.Names(""))
            .Should()
            .NotBeEmpty()
            .And.OnlyContain(name => string.CompareOrdinal(name, end) > 0);
        _archive.UntilArchived().Restore().Should().Be(_archive.State);
    }

    [Fact]
    public void CrashSoonAfterTheFirstStart_StillWaitsForTheMount()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Leader.Kill();
        archive.Store.Objects.Clear();
        archive.Start(archive.Cluster.Members[0]);

        archive.Write(5);

        archive.Store.Objects.Should().BeEmpty();
        archive.Health(archive.Leader).Problem.Should().Contain("is it mounted?");
    }

    /// <summary>
    /// The archive's URL is spelled differently now, so the member cannot know that the empty directory is an unmounted
    /// mount point.
    /// </summary>
    [Fact]
    public void MountCoversAnArchiveThatWasBegunAtOnce_TheWriterFindsTheRealEnd()
    {
        _archive.Options = ArchivedCluster.Usual with { UrlHash = 2 };
        RestartUnmounted();
        _archive.UntilArchived().Write(2);

        Mount();
        _archive.Write(4);

        _archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void AnotherUrl_IsWrittenAtOnce()
    {
        _archive.Options = _archive.Options with { UrlHash = 2 };
        RestartUnmounted();
        _archive.Run(3);

        _archive.ShouldBeWholeAndCurrent();
        Health.Gaps.Should().Be(0);
    }

    [Fact]
    public void ArchiveGoesAwayUnderABusyWriter_ThatCountsAsAGap()
    {
        _archive.Options = ArchivedCluster.Usual;
        _archive.RestartIdle(_archive.Leader);
        _archive.Write(3);

        _archive.Store.Objects.Clear();
        _archive.Write(1);
        // Gives the member five minutes to notice that its archive is gone, and to begin a new archive. The extra 2 %
        // allow for a slow clock on the member.
        _archive.Run(307);

        Health.Gaps.Should().Be(1);
        _archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void ArchiveGoesAwayUnderAnIdleWriter_TheLagGrows_AndTheNewSpanGetsItsBaseAtOnce()
    {
        _archive.Options = ArchivedCluster.Usual;
        _archive.RestartIdle(_archive.Leader);
        _archive.Run(125);

        _archive.Store.Objects.Clear();
        _archive.Put();
        _archive.Run(100);
        Health.Lag.TotalSeconds.Should().BeGreaterThan(99);
        _archive.Run(24);

        _archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void MountGoesAwayUnderAClusterWithoutChanges_NothingIsWritten_AndNoGapIsCounted()
    {
        _archive.Store.Objects.Clear();
        _archive.Run(100);

        _archive.Store.Objects.Should().BeEmpty();
        Health.Problem.Should().Contain("is it mounted?");
        Mount();
        _archive.Run(10);
        Health
            .Should()
            .BeEquivalentTo(
                new
                {
                    Gaps = 0,
                    Problem = default(string),
                    Lag = TimeSpan.Zero,
                }
            );
        _archive.Store.Names("").Should().Equal(_real.Names(""));
    }

    [Fact]
    public void MountStaysAwayFromAClusterWithoutChanges_ANewArchiveCountsAsOneGap()
    {
        _archive.Store.Objects.Clear();
        _archive.Run(130);

        Health.Gaps.Should().Be(1);
        _archive.ShouldBeWholeAndCurrent();
    }

    private void RestartUnmounted()
    {
        _archive.Leader.Kill();
        _archive.Store.Objects.Clear();
        _archive.Start(_archive.Cluster.Members[0]);
    }

    private void Mount()
    {
        _archive.Store.Objects.Clear();
        foreach (var (name, content) in _real.Objects)
            _archive.Store.Objects[name] = content;
    }
}
