using KvStore.Primitives;

namespace KvStore.Raft.Tests;

public sealed class ProgressTests
{
    private readonly Progress _peer = new(new MemberId(2), new LogIndex(11), new Inflights(2, 1000));

    private (ReplicationState State, ulong Match, ulong Next) Position =>
        (_peer.State, _peer.Match.Value, _peer.Next.Value);

    [Fact]
    public void Peer_SilentForMoreThanThreeTicks_IsNotPromptUntilItIsHeard()
    {
        for (var ticks = 1; ticks <= 6; ticks++)
        {
            _peer.Tick();
            _peer.Status.IsPrompt.Should().Be(ticks <= 3);
        }

        _peer.Heard();
        _peer.IsPrompt.Should().BeTrue();
    }

    [Fact]
    public void Peer_SilentForTwoQuorumChecks_IsNotAlive()
    {
        _peer.QuorumChecked(isSelf: false);
        (_peer.IsActive, _peer.IsAlive).Should().Be((false, true));
        _peer.QuorumChecked(isSelf: false);
        (_peer.IsAlive, _peer.IsWorking, _peer.IsPrompt).Should().Be((false, false, false));
    }

    [Fact]
    public void Reported_SickAndFull_IsNeitherWorkingNorSentTo()
    {
        _peer.Reported(MemberHealth.Sick, isFull: true);
        (_peer.Status.Health, _peer.IsWorking, _peer.IsPaused).Should().Be((MemberHealth.Sick, false, true));
    }

    [Fact]
    public void Sent_Probe_PausesUntilAHeartbeatIsAnswered()
    {
        (_peer.MustSend, _peer.IsPaused, _peer.IsProbeOpen).Should().Be((true, false, false));
        _peer.Sent(new(12), 100, committed: new(20));
        (_peer.MustSend, _peer.IsPaused, _peer.IsProbeOpen).Should().Be((false, true, true));
        (_peer.Next.Value, _peer.CommitSent.Value, _peer.Inflights.Count).Should().Be((11UL, 12UL, 0));
        _peer.NeedsOnlyCommit(new(10)).Should().BeFalse();

        _peer.HeartbeatAnswered(round: 1, commit: default, last: default);
        (_peer.MustSend, _peer.IsPaused, _peer.IsProbeOpen).Should().Be((true, false, true));
    }

    [Theory]
    [InlineData(10, 5, false, true)]
    [InlineData(10, 6, true, true)]
    [InlineData(11, 5, true, false)]
    public void NeedsMessage_AfterEntryTenAndCommitFive_OnlyForNews(
        ulong last,
        ulong commit,
        bool needs,
        bool onlyCommit
    )
    {
        Replicate();
        _peer.Sent(new(10), 0, committed: new(5));
        _peer.Sent(new(10), 0, committed: new(4));
        (_peer.NeedsMessage(new(last), new(commit)), _peer.NeedsOnlyCommit(new(last))).Should().Be((needs, onlyCommit));
    }

    [Fact]
    public void NeedsMessage_CommitIndexBeyondWhatWasSent_IsFalse()
    {
        Replicate();
        _peer.Sent(new(10), 0, committed: new(10));
        _peer.NeedsMessage(last: new(10), committed: new(12)).Should().BeFalse();
    }

    [Theory]
    [InlineData(10, false)]
    [InlineData(11, true)]
    public void HeartbeatAnswered_AsksForAnAppendOnlyIfEntriesAreUnacknowledged(ulong last, bool mustSend)
    {
        Replicate();
        _peer.Sent(new(last), 0, default);
        _peer.HeartbeatAnswered(round: 7, commit: new(9), new(last));
        _peer.HeartbeatAnswered(round: 6, commit: new(8), new(last));
        (_peer.MustSend, _peer.RoundAnswered, _peer.CommitKnown.Value).Should().Be((mustSend, 7UL, 9UL));
    }

    [Theory]
    [InlineData(false, 6, ReplicationState.Replicate, 6)]
    [InlineData(false, 7, ReplicationState.Probe, 11)]
    [InlineData(true, 6, ReplicationState.Replicate, 6)]
    [InlineData(true, 7, ReplicationState.Snapshot, 6)]
    public void Accepted_EntryFive_ReplicatesOnlyIfTheLogHasEntrySix(
        bool awaitsSnapshot,
        ulong firstIndex,
        ReplicationState state,
        ulong next
    )
    {
        if (awaitsSnapshot)
            _peer.SnapshotNeeded();
        _peer.Accepted(new(5), new(firstIndex)).Should().BeTrue();
        Position.Should().Be((state, 5UL, next));
        _peer.IsPaused.Should().Be(state == ReplicationState.Snapshot);
    }

    [Theory]
    [InlineData(9, ReplicationState.Probe)]
    [InlineData(10, ReplicationState.Replicate)]
    public void Accepted_NothingNew_EndsAProbeUnlessItIsOutdated(ulong index, ReplicationState state)
    {
        Replicate();
        _peer.Unreachable();
        _peer.Accepted(new(index), new(1)).Should().BeFalse();
        Position.Should().Be((state, 10UL, 11UL));
    }

    [Theory]
    [InlineData(10, 4, 5, true)]
    [InlineData(10, 10, 10, true)]
    [InlineData(9, 4, 11, false)]
    public void Rejected_Probe_GoesBackUnlessTheAnswerIsOutdated(ulong index, ulong agreement, ulong next, bool resends)
    {
        _peer.Sent(new(12), 100, default);
        _peer.Rejected(new(index), new(agreement));
        (_peer.Next.Value, _peer.MustSend, _peer.IsPaused, _peer.IsProbeOpen)
            .Should()
            .Be((next, resends, !resends, !resends));
    }

    [Fact]
    public void Rejected_WhileReplicating_ForgetsWhatWasSentUnlessTheAnswerIsOutdated()
    {
        Replicate();
        _peer.Sent(new(12), 100, committed: new(12));
        _peer.Rejected(new(10), new(4));
        Position.Should().Be((ReplicationState.Replicate, 10UL, 13UL));

        _peer.Rejected(new(11), new(4));
        Position.Should().Be((ReplicationState.Probe, 10UL, 11UL));
        (_peer.Inflights.Count, _peer.CommitSent.Value, _peer.MustSend).Should().Be((0, 10UL, true));
    }

    [Theory]
    [InlineData(true, 21)]
    [InlineData(false, 1)]
    public void SnapshotSent_ProbesOnceThePeerAnswers(bool delivered, ulong next)
    {
        _peer.SnapshotNeeded();
        _peer.Unreachable();
        _peer.Rejected(new(10), new(4));
        Position.Should().Be((ReplicationState.Snapshot, 0UL, 1UL));

        _peer.SnapshotSent(new(20), delivered);
        _peer.SnapshotSent(new(30), delivered: true);
        Position.Should().Be((ReplicationState.Probe, 0UL, next));
        (_peer.IsPaused, _peer.MustSend, _peer.IsProbeOpen).Should().Be((true, true, false));
    }

    [Fact]
    public void SentFromDisk_CountsOnlyAppendsThatAreNotAcknowledgedYet()
    {
        Replicate();
        _peer.AwaitDisk();
        _peer.IsPaused.Should().BeTrue();
        _peer.Accepted(new(12), new(1));
        _peer.SentFromDisk([(new(11), 10), (new(13), 20)], default);
        (_peer.Next.Value, _peer.Inflights.Bytes, _peer.IsPaused).Should().Be((14UL, 20, false));
    }

    [Fact]
    public void SentFromDisk_AfterAChangeOfState_CountsNothing()
    {
        Replicate();
        _peer.AwaitDisk();
        _peer.Unreachable();
        _peer.SentFromDisk([(new(13), 20)], default);
        (_peer.Next.Value, _peer.IsPaused).Should().Be((11UL, false));
    }

    private void Replicate() => _peer.Accepted(new LogIndex(10), firstIndex: new LogIndex(1));
}
