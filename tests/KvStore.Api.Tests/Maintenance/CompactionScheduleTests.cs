using KvStore.Primitives;

namespace KvStore.Api.Tests;

/// <summary>Automatic compaction runs at the same times, and to the same revisions, as in etcd.</summary>
public sealed class CompactionScheduleTests
{
    private static readonly TimeSpan _minute = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The store gains one revision a minute. Every ten minutes, it is compacted to the revision of ten or eleven
    /// minutes earlier.
    /// </summary>
    [Fact]
    public void ByTime_ShortPeriod_CompactsOncePerPeriod()
    {
        var schedule = CompactionSchedule.ByTime(10 * _minute, TimeSpan.Zero);
        schedule.Interval.Should().Be(_minute);
        Run(schedule, turns: 45, leads: _ => true).Should().Equal((10, 100), (20, 109), (30, 119), (40, 129));
    }

    /// <summary>With a retention of five hours, the first compaction runs after five hours.</summary>
    [Fact]
    public void ByTime_LongPeriod_CompactsEveryHour()
    {
        var schedule = CompactionSchedule.ByTime(TimeSpan.FromHours(5), TimeSpan.Zero);
        schedule.Interval.Should().Be(6 * _minute);
        Run(schedule, turns: 75, leads: _ => true).Should().Equal((50, 100), (60, 109), (70, 119));
    }

    /// <summary>
    /// A new leader uses the revisions it recorded as a follower. It compacts at once, and not to the latest revision.
    /// </summary>
    [Fact]
    public void ByTime_NewLeader_UsesTheRevisionsItRecorded()
    {
        var schedule = CompactionSchedule.ByTime(10 * _minute, TimeSpan.Zero);
        Run(schedule, turns: 40, leads: turn => turn >= 25).Should().Equal((25, 114), (35, 124));
    }

    [Fact]
    public void ByTime_NothingWritten_CompactsOnce()
    {
        var schedule = CompactionSchedule.ByTime(10 * _minute, TimeSpan.Zero);
        Run(schedule, turns: 45, leads: _ => true, revisionOf: _ => 100).Should().Equal((10, 100));
    }

    [Fact]
    public void ByRevision_KeepsTheLast()
    {
        var schedule = CompactionSchedule.ByRevision(103);
        schedule.Interval.Should().Be(5 * _minute);
        Run(schedule, turns: 6, leads: turn => turn != 3).Should().Equal((4, 1), (5, 2), (6, 3));
        schedule.Due(TimeSpan.FromHours(9), new Revision(106), isLeader: true).Should().BeNull();
    }

    private static List<(int Turn, long Revision)> Run(
        CompactionSchedule schedule,
        int turns,
        Func<int, bool> leads,
        Func<int, long>? revisionOf = null
    )
    {
        revisionOf ??= turn => 100 + turn;
        schedule.Due(TimeSpan.Zero, new Revision(revisionOf(0)), isLeader: false);
        var compacted = new List<(int, long)>();
        for (var turn = 1; turn <= turns; turn++)
        {
            if (schedule.Due(turn * schedule.Interval, new Revision(revisionOf(turn)), leads(turn)) is not { } revision)
                continue;
            compacted.Add((turn, revision.Value));
            schedule.Done(revision, turn * schedule.Interval);
        }

        return compacted;
    }
}
