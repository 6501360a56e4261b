using Google.Protobuf;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.PrefixLimits;
using KvStore.Protocol.Snapshots;
using KvStore.Simulation;

namespace KvStore.StateMachine.Tests;

/// <summary>
/// The state must depend only on the log. The tests feed one log to replicas that differ in batching, compaction
/// progress, restarts, crashes and leadership.
/// </summary>
public sealed class ReplicaTests
{
    private const int Entries = 400;

    public static TheoryData<ulong> Seeds => [.. Enumerable.Range(1, 15).Select(seed => (ulong)seed)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void SameLog_OtherBatchesRestartsAndRoles_SameState(ulong seed)
    {
        // M3, L7, C3: the second replica builds no replies, which must not affect its state.
        var log = RandomLog(seed);
        using var plain = new Machine();
        using var other = new Machine(new ApplierOptions { IsAwaitedHere = _ => false }, seed)
        {
            CommitsEachEntry = false,
        };
        Feed(plain, log, _ => { });

        var prng = new Prng(seed + 1000);
        Feed(other, log, machine => Disturb(prng, machine));
        other.Applier.Commit();

        Dump(other).Should().Equal(Dump(plain));
        plain.Restart();
        Dump(other).Should().Equal(Dump(plain));
        Attached(other).Should().Equal(Attached(plain));
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void CrashAtAnyWrite_ReplayFromTheConsistentIndex_ReachesTheSameState(ulong seed)
    {
        // M1, M2, M5, M8: a crash leaves a prefix of the batches, with its consistent index. The replay must apply each
        // missing entry exactly once.
        var log = RandomLog(seed);
        using var plain = new Machine();
        Feed(plain, log, _ => { });

        var prng = new Prng(seed + 2000);
        using var crashing = new Machine(seed: seed) { CommitsEachEntry = false };
        var place = 0;
        var applied = 0;
        while (place < log.Count)
        {
            // Limit the number of applied entries, so that a replay without progress fails the test instead of hanging
            // it.
            (++applied).Should().BeLessThan(50 * Entries, "every crash begins again from the start");
            crashing.Apply(log[place++]);
            if (prng.Chance(1, 3))
                crashing.Applier.Commit();
            if (prng.Chance(1, 20))
                crashing.Store.Flush();
            if (!prng.Chance(1, 15))
                continue;
            crashing.Crash();
            crashing.Applier.Committed.Should().Be(crashing.Applier.State);
            // The replay starts a few entries too early. Entries that the store already has must be skipped.
            var again = (int)Math.Max(0, (long)crashing.Applier.State.Index.Value - prng.Below(5));
            for (place = again; (ulong)place < crashing.Applier.State.Index.Value; place++)
                crashing.Apply(log[place]).Skipped.Should().BeTrue();
        }

        crashing.Applier.Commit();
        Dump(crashing).Should().Equal(Dump(plain));
    }

    [Fact]
    public void Commit_AtEveryStoreFailure_LeavesIndexAndDataTogether()
    {
        // M1: a batch and its consistent index are one store write. So whichever write fails, the store holds only
        // whole batches.
        var log = RandomLog(7).Take(60).ToList();
        for (var failing = 1; ; failing++)
        {
            var writes = 0;
            using var machine = new Machine(
                storeOptions: new SimulatedStoreOptions
                {
                    BeforeCall = call =>
                    {
                        if (call == StoreCall.Write && ++writes == failing)
                            throw new StorageException(StorageFailure.Io, "write " + failing);
                    },
                }
            );
            if (TryFeed(machine, log, out var applied))
                break;
            machine.Restart();
            machine.Applier.State.Index.Value.Should().Be((ulong)applied);
            using var expected = new Machine();
            Feed(expected, log.Take(applied), _ => { });
            Dump(machine).Should().Equal(Dump(expected));
        }
    }

    [Fact]
    public void UnknownCommand_StopsTheMember()
    {
        // C14: a member must never skip a command that it does not know.
        using var machine = new Machine();
        var entry = Machine.Entry(1, (CommandKind)99, new PutRequest());
        Invoking(() => machine.Apply(entry)).Should().ThrowExactly<InvariantBrokenException>();
    }

    [Fact]
    public void Gap_BreaksAnInvariant()
    {
        using var machine = new Machine();
        var entry = Machine.Entry(2, CommandKind.Put, new PutRequest { Key = Machine.Bytes("a") });
        Invoking(() => machine.Apply(entry)).Should().ThrowExactly<InvariantBrokenException>();
    }

    private static bool TryFeed(Machine machine, IReadOnlyList<LogEntry> log, out int applied)
    {
        applied = 0;
        try
        {
            foreach (var entry in log)
            {
                machine.Apply(entry);
                applied++;
            }

            return true;
        }
        catch (StorageException)
        {
            return false;
        }
    }

    private static void Feed(Machine machine, IEnumerable<LogEntry> log, Action<Machine> between)
    {
        foreach (var entry in log)
        {
            machine.Apply(entry);
            between(machine);
        }
    }

    private static void Disturb(Prng prng, Machine machine)
    {
        if (prng.Chance(1, 4))
            machine.Applier.Commit();
        if (prng.Chance(1, 20))
            machine.Leases.Promote(machine.Now, TimeSpan.FromSeconds(1));
        if (prng.Chance(1, 20))
            machine.Leases.Demote();
        machine.Now += TimeSpan.FromSeconds(prng.Between(0, 30));
        if (prng.Chance(1, 30))
        {
            machine.Applier.Commit();
            machine.Restart();
        }

        if (prng.Chance(1, 10))
        {
            machine.Applier.Commit();
            machine.Keys.Sweep.Next(3);
        }
    }

    // Returns a random log. Every third seed adds users and roles, and names a user in the commands. Every second seed
    // adds limits on key prefixes.
    private static List<LogEntry> RandomLog(ulong seed)
    {
        var prng = new Prng(seed);
        var requests = new RequestGenerator(prng);
        var auth = seed % 3 == 0 ? new AuthEntries(prng) : null;
        var log = new List<LogEntry>();
        var revision = 1L;
        for (var index = 1UL; index <= Entries; index++)
        {
            revision++;
            if (auth is not null && prng.Chance(1, 4))
            {
                log.Add(auth.Next(index));
                continue;
            }

            if (seed % 2 == 0 && prng.Chance(1, 15))
            {
                var prefix = requests.Put().Key;
                log.Add(
                    prng.Chance(1, 3)
                        ? Machine.Entry(index, CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = prefix })
                        : Machine.Entry(
                            index,
                            CommandKind.LimitSet,
                            new LimitSetRequest
                            {
                                Prefix = prefix,
                                Keys = prng.Below(2),
                                Bytes = prng.Below(7),
                            }
                        )
                );
                continue;
            }

            log.Add(
                prng.Below(12) switch
                {
                    0 or 1 or 2 => Machine.Entry(
                        index,
                        CommandKind.Put,
                        requests.PutOrKeep(),
                        index,
                        caller: auth?.Caller() ?? default
                    ),
                    3 => Machine.Entry(
                        index,
                        CommandKind.DeleteRange,
                        requests.Delete(),
                        index,
                        caller: auth?.Caller() ?? default
                    ),
                    4 => Machine.Entry(
                        index,
                        CommandKind.LeaseGrant,
                        new LeaseGrantRequest { ID = prng.Between(1, 3), TTL = prng.Between(0, 900) }
                    ),
                    5 => Machine.Entry(
                        index,
                        CommandKind.LeaseRevoke,
                        new LeaseRevokeRequest { ID = prng.Between(1, 3) }
                    ),
                    6 => Machine.Entry(
                        index,
                        CommandKind.Compaction,
                        new CompactionRequest { Revision = prng.Between(revision / 4, revision / 2) }
                    ),
                    7 => Machine.Entry(
                        index,
                        CommandKind.LeaseCheckpoint,
                        new LeaseCheckpointRequest
                        {
                            Checkpoints =
                            {
                                new LeaseCheckpoint { ID = prng.Between(1, 3), RemainingTTL = prng.Between(0, 100) },
                            },
                        }
                    ),
                    8 => RandomAlarmOrMember(prng, index),
                    _ => Machine.Entry(
                        index,
                        CommandKind.Txn,
                        requests.Txn(revision / 2),
                        index,
                        caller: auth?.Caller() ?? default
                    ),
                }
            );
        }

        return log;
    }

    private static LogEntry RandomAlarmOrMember(Prng prng, ulong index)
    {
        if (prng.Chance(1, 4))
            return new LogEntry(new Term(1), new LogIndex(index), LogEntryKind.Empty, default);
        if (prng.Chance(1, 2))
        {
            return Machine.Entry(
                index,
                CommandKind.Alarm,
                new AlarmRequest
                {
                    Action = prng.Chance(1, 4)
                        ? AlarmRequest.Types.AlarmAction.Activate
                        : AlarmRequest.Types.AlarmAction.Deactivate,
                    MemberID = prng.Below(2UL),
                    Alarm = (AlarmType)prng.Below(3),
                }
            );
        }

        var change = new MembershipCommand
        {
            Steps =
            {
                new MembershipStep
                {
                    Kind = (MembershipStep.Types.Kind)prng.Below(5),
                    Member = new MemberRecord { Id = prng.Below(5UL) + 1, PeerUrls = { "http://m" + prng.Below(5) } },
                },
            },
        };
        return new LogEntry(new Term(1), new LogIndex(index), LogEntryKind.Membership, change.ToByteArray());
    }

    // Finishes all pending compactions, and returns every row of the store in hex.
    private static List<string> Dump(Machine machine)
    {
        machine.SweepAll();
        var rows = new List<string>();
        using var scan = machine.Store.Scan([], []);
        while (scan.MoveNext())
            rows.Add(Convert.ToHexString(scan.Key) + "=" + Convert.ToHexString(scan.Value));
        return rows;
    }

    private static List<string> Attached(Machine machine)
    {
        var leases = new List<LeaseId>();
        machine.Leases.CopyLeasesTo(leases);
        return [.. leases.Order().Select(lease => lease + ":" + string.Join(',', machine.KeysOf(lease.Value)))];
    }
}
