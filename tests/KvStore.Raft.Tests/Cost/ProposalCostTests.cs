using System.Diagnostics;
using KvStore.Primitives;

namespace KvStore.Raft.Tests;

/// <summary>
/// Measures the hot path in bytes allocated per proposal, which is exact. Time is printed, not checked.
/// </summary>
public sealed class ProposalCostTests(ITestOutputHelper output)
{
    private const int Batch = 2_000;
    private const int Batches = 50;

    // An entry takes 40 bytes in the arrays of the in-memory log, and is copied once more when its array grows.
    private const long BytesPerProposalMax = 120;

    [Fact]
    public void Propose_OneMember_AllocatesLittleMoreThanTheLogItself()
    {
        var core = new RaftCore(
            new RaftOptions { Self = new MemberId(1) },
            RaftState.Founding(Membership.OfVoters(new MemberId(1))),
            new Prng(1)
        );
        core.Campaign();
        Drain(core);
        core.Role.Should().Be(RaftRole.Leader);
        RunBatches(core, 20);

        var before = GC.GetAllocatedBytesForCurrentThread();
        var started = Stopwatch.GetTimestamp();
        RunBatches(core, Batches);
        var elapsed = Stopwatch.GetElapsedTime(started);
        var perProposal = (GC.GetAllocatedBytesForCurrentThread() - before) / (Batch * Batches);

        output.WriteLine($"{perProposal} bytes per proposal, {Batch * Batches / elapsed.TotalSeconds:N0} proposals/s");
        perProposal.Should().BeInRange(0, BytesPerProposalMax);
    }

    [Fact]
    public void Propose_ThreeMembers_SharesItsEntriesWithTheMessages()
    {
        var founders = Membership.OfVoters(new MemberId(1), new MemberId(2), new MemberId(3));
        var cores = founders
            .Voters.Select(id => new RaftCore(
                new RaftOptions { Self = id },
                RaftState.Founding(founders),
                new Prng(id.Value)
            ))
            .ToArray();
        cores[0].Campaign();
        Exchange(cores);
        cores[0].Role.Should().Be(RaftRole.Leader);
        RunBatches(cores, 20);

        var before = GC.GetAllocatedBytesForCurrentThread();
        var started = Stopwatch.GetTimestamp();
        RunBatches(cores, Batches);
        var elapsed = Stopwatch.GetElapsedTime(started);
        var perProposal = (GC.GetAllocatedBytesForCurrentThread() - before) / (Batch * Batches);

        output.WriteLine(
            $"{perProposal} bytes per proposal on three members, {Batch * Batches / elapsed.TotalSeconds:N0} proposals/s"
        );
        // For each proposal, each of the three members may allocate only the space in its own log.
        perProposal.Should().BeInRange(0, 3 * BytesPerProposalMax);
        Assert.All(cores, core => core.CommitIndex.Should().Be(cores[0].CommitIndex));
    }

    private static void RunBatches(RaftCore core, int count)
    {
        var command = new byte[256];
        for (var batch = 0; batch < count; batch++)
        {
            for (var i = 0; i < Batch; i++)
                core.Propose(command);
            Drain(core);
            core.CompactLog(core.AppliedIndex);
        }
    }

    private static void RunBatches(RaftCore[] cores, int count)
    {
        var command = new byte[256];
        for (var batch = 0; batch < count; batch++)
        {
            for (var i = 0; i < Batch; i++)
                cores[0].Propose(command);
            Exchange(cores);
            foreach (var core in cores)
                core.CompactLog(core.AppliedIndex);
        }
    }

    private static void Drain(RaftCore core)
    {
        while (core.TryTakeReady(out var ready))
            Finish(core, ready);
    }

    private static void Finish(RaftCore core, Ready ready)
    {
        if (ready.NeedsPersist)
            core.Persisted(ready.PersistMark);
        if (ready.EntriesToApply.Count > 0)
            core.Applied(ready.EntriesToApply[^1].Index);
    }

    private static void Exchange(RaftCore[] cores)
    {
        for (var busy = true; busy; )
        {
            busy = false;
            foreach (var core in cores)
            {
                if (!core.TryTakeReady(out var ready))
                    continue;
                busy = true;
                foreach (var message in ready.MessagesNow)
                    cores[message.To.Value - 1].Step(message);
                foreach (var message in ready.MessagesAfterPersist)
                    cores[message.To.Value - 1].Step(message);
                Finish(core, ready);
            }
        }
    }
}
