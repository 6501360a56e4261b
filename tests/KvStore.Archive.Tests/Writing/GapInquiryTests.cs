namespace KvStore.Archive.Tests;

/// <summary>
/// Before a member leaves a gap in the archive, it asks the other members for the missing changes (AR-9 in
/// ARCHIVE-FORMAT.md). Each test begins with three members, each with three files of changes that await upload.
/// </summary>
public sealed class GapInquiryTests
{
    private static readonly ArchiveOptions _options = ArchivedCluster.Usual with
    {
        CheckInterval = TimeSpan.FromSeconds(1),
        GapTimeout = TimeSpan.FromSeconds(20),
    };

    private readonly ArchivedCluster _archive = new ArchivedCluster(3, _options).UntilArchived();
    private readonly TestMember _leader;
    private readonly TestMember _holder;
    private readonly TestMember _third;

    public GapInquiryTests()
    {
        _leader = _archive.Leader;
        var followers = _archive.Cluster.Members.Where(member => member != _leader).ToList();
        (_holder, _third) = (followers[0], followers[1]);
        _archive.Run(2);
        _archive.IsStoreDown = true;
        for (var i = 0; i < 10; i++)
        {
            _archive.Put(value: new string('v', 4000));
            _archive.Run(0.1);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void OnlyTheMemberThatLacksChangesReachesTheStore_ItGetsThemFromAnother(bool leads)
    {
        var lacking = leads ? _leader : _third;
        LoseChanges(_leader, _third);
        _archive.WayOf(lacking).IsDown = false;
        _archive.Run(5);

        _archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void NoMemberHasTheChange_TheGapComesWithoutAWait()
    {
        LoseChanges(_leader, _holder, _third);
        _archive.IsStoreDown = false;
        _archive.Run(3);

        _archive.Spans().Should().HaveCount(2);
        _archive.Restore().Should().Be(_archive.State);
    }

    [Fact]
    public void MemberWithTheChangesIsDown_TheOthersWaitAndSaySo()
    {
        LoseChanges(_leader, _third);
        _holder.Process.Pause(TimeSpan.FromSeconds(15));
        _archive.IsStoreDown = false;
        _archive.Run(14);

        _archive.Health(_leader).Problem.Should().Contain($"waits for member {_holder.Id},");
        _archive.Run(4);
        _archive.ShouldBeWholeAndCurrent();
        _archive.Health(_leader).Problem.Should().BeNull();
    }

    [Fact]
    public void MemberWithTheChangesIsLost_TheGapComesAfterTheTimeout()
    {
        LoseChanges(_leader, _third);
        _holder.Kill();
        _archive.IsStoreDown = false;
        _archive.Run(18);
        _archive.Read(ArchiveSpans.Of).Should().ContainSingle().Which.IsLast.Should().BeTrue();

        _archive.Run(12);
        _archive.Spans().Should().HaveCount(2);
        _archive.Restore().Should().Be(_archive.State);
    }

    [Fact]
    public void GapThatAFullStoreRefused_IsGivenUpWhenTheMemberWithTheChangesReturns()
    {
        LoseChanges(_leader, _third);
        _holder.Process.Pause(TimeSpan.FromSeconds(35));
        _archive.WayOf(_leader).IsDown = false;
        _archive.Run(3);
        _archive.Store.CapacityBytes = _archive.Store.UsedBytes;
        var writes = _archive.Store.Writes;
        _archive.Run(31);
        _archive.Store.Writes.Should().BeGreaterThan(writes, "the leader has tried to leave a gap");

        _archive.Run(3);
        _archive.Store.CapacityBytes = long.MaxValue;
        _archive.Run(3);
        _archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void MemberThatIsCutOffFromItsCluster_LeavesNoGap()
    {
        LoseChanges(_third);
        _archive.Cluster.Isolate(_third);
        _archive.WayOf(_third).IsDown = false;
        _archive.Run(30);

        _archive.IsStoreDown = false;
        _archive.Run(3);
        _archive.ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void MemberOfAnEarlierRelease_GetsTheTimeToUploadItself()
    {
        LoseChanges(_leader, _third);
        _archive.Of(_holder).AnswersQuestions = false;
        _archive.WayOf(_leader).IsDown = false;
        _archive.Run(15);

        _archive.IsStoreDown = false;
        _archive.Run(5);
        _archive.ShouldBeWholeAndCurrent();
    }

    private static void LoseChanges(params TestMember[] members)
    {
        foreach (var member in members)
        {
            var queue = ArchivedCluster.QueueOf(member);
            member.Disk.Delete($"{queue}/{member.Disk.List(queue)[1]}");
        }
    }
}
