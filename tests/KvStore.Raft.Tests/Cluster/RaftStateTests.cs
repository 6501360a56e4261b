using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>Tests how a starting member handles the state on its disks.</summary>
public sealed class RaftStateTests
{
    private static readonly Membership _three = Membership.OfVoters(new MemberId(1), new MemberId(2), new MemberId(3));

    // R10, checked at start: the log ends before the commit index in the hard state.
    [Fact]
    public void Start_LogShorterThanTheCommitIndex_IsQuarantinedWithTheReason()
    {
        var core = Start(commit: 4, applied: 2, entries: 2);

        core.Quarantine.Should().Be("the log ends before what was known to be committed");
        core.TryTakeReady(out var ready).Should().BeTrue();
        var found = ready.TraceEvents.Should().ContainSingle(e => e.Kind == TraceKind.RaftQuarantined).Which;
        (found.A, found.B, found.C).Should().Be((0UL, 3UL, 4UL));
        core.Campaign();
        for (var i = 0; i < 100; i++)
            core.Tick();
        core.TryTakeReady(out _).Should().BeFalse();
    }

    [Fact]
    public void Start_StoreAheadOfTheLog_IsQuarantined() =>
        Start(commit: 2, applied: 9, entries: 2).Quarantine.Should().NotBeNull();

    // R11: the applied index can exceed the stored commit index, if the store was flushed before the hard state was
    // written.
    [Fact]
    public void Start_AppliedAheadOfTheCommitIndex_CountsAsCommitted()
    {
        var core = Start(commit: 1, applied: 3, entries: 3);
        core.Quarantine.Should().BeNull();
        core.CommitIndex.Should().Be(new LogIndex(3));
        core.TryTakeReady(out var ready).Should().BeTrue();
        ready.EntriesToApply.Should().BeEmpty();
        (ready.HardState?.Commit).Should().Be(new LogIndex(3));
    }

    [Fact]
    public void Start_CommittedAheadOfApplied_AppliesTheRestOnce()
    {
        var core = Start(commit: 4, applied: 2, entries: 3);
        core.TryTakeReady(out var ready).Should().BeTrue();
        ready.EntriesToApply.Select(entry => entry.Index.Value).Should().Equal(3UL, 4UL);
        core.TryTakeReady(out _).Should().BeFalse();
    }

    // A member that kept the hard state's older term could vote, or lead, in a term that has already had a leader.
    [Fact]
    public void Start_EntriesOfALaterTermThanTheHardState_RaiseTheTerm()
    {
        var state = RaftState.Founding(_three) with
        {
            Entries = [new LogEntry(new Term(5), new LogIndex(2), LogEntryKind.Command, default)],
        };
        new RaftCore(new RaftOptions { Self = new MemberId(1) }, state, new Prng(1)).Term.Should().Be(new Term(5));
    }

    [Fact]
    public void Start_FounderWithoutTheFoundersEntry_BreaksAnInvariant() =>
        Invoking(() =>
                new RaftCore(
                    new RaftOptions { Self = new MemberId(1) },
                    RaftState.Joining() with
                    {
                        Membership = _three,
                    },
                    new Prng(1)
                )
            )
            .Should()
            .ThrowExactly<InvariantBrokenException>()
            .WithMessage("*a membership comes from the start of the log*");

    [Fact]
    public void Start_WithImpossibleOptions_BreaksAnInvariant() =>
        Invoking(() => new RaftCore(new RaftOptions { Self = MemberId.None }, RaftState.Founding(_three), new Prng(1)))
            .Should()
            .ThrowExactly<InvariantBrokenException>()
            .WithMessage("*a member has an id*");

    [Fact]
    public void Options_ByDefault_ProtectALiveLeader()
    {
        var options = new RaftOptions { Self = new MemberId(1) };
        (options.PreVote, options.CheckQuorum).Should().Be((true, true));
    }

    [Fact]
    public void Start_KnowsTheCommitIndexOnItsDisk() =>
        Start(commit: 3, applied: 2, entries: 3).Log.Tail.PersistedCommit.Should().Be(new LogIndex(3));

    private static RaftCore Start(ulong commit, ulong applied, int entries)
    {
        var state = RaftState.Founding(_three) with
        {
            HardState = new HardState(new Term(2), MemberId.None, new LogIndex(commit)),
            Applied = new LogIndex(applied),
            Entries =
            [
                .. Enumerable
                    .Range(0, entries)
                    .Select(i => new LogEntry(new Term(2), new LogIndex((ulong)i + 2), LogEntryKind.Command, default)),
            ],
        };
        return new RaftCore(new RaftOptions { Self = new MemberId(1) }, state, new Prng(1));
    }
}
