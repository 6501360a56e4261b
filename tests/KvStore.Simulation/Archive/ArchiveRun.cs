using Google.Protobuf;
using KvStore.Archive;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Auth;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.PrefixLimits;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Adds a backup archive to a <see cref="NodeRun"/>, with a faulty object store, skewed clocks, and restores at random
/// times. Each restored state must equal a state that a member had at that time. Each point in time must stay
/// restorable for the retention period, each gap in the archive must be explained by a fault, and the archive must
/// catch up in the end.
/// </summary>
public sealed class ArchiveRun
{
    private const ulong History = 0xA1;

    private static readonly TimeSpan _clockErrorMax = TimeSpan.FromSeconds(1);

    private readonly NodeRun _run;
    private readonly MemoryArchiveStore _store = new();
    private readonly ArchiveOptions _options;
    private readonly ArchiveKeys _keys;
    private readonly ArchivePeers _peers;
    private readonly int _faultPercent;
    private readonly SortedDictionary<MemberId, (SimulatedArchiver Archiver, FaultyArchiveStore Store)> _members = [];
    private readonly SortedDictionary<MemberId, GapJudge> _judges = [];
    private readonly SortedList<LogIndex, string> _states = [];

    /// <summary>The true time at which each entry was first applied by any member.</summary>
    private readonly SortedList<LogIndex, DateTime> _appliedAt = [];
    private readonly List<(LogIndex Index, DateTime Time)> _restored = [];
    private readonly Prng _sampling;
    private Instant _downUntil;

    internal ArchiveRun(NodeRun run)
    {
        _run = run;
        var chance = run.World.Chance;
        _peers = new ArchivePeers(run.World, (from, to) => !run.Network.IsCut(from, to));
        _sampling = chance.Fork();
        _faultPercent = (int)chance.Between(0, 30);
        _keys = chance.Chance(1, 2) ? ArchiveKeys.None : ArchiveKeys.Parse(new string('7', 64));
        _options = new ArchiveOptions
        {
            RingBytes = 1 << (int)chance.Between(14, 18),
            // In a third of the runs, the queue of changes that wait for upload is tiny. An object store outage of a
            // few seconds then overflows the queue, and leaves a gap in the archive.
            QueueDiskBytesMax = 1L << (int)(chance.Chance(1, 3) ? chance.Between(11, 13) : chance.Between(16, 24)),
            LogSegmentBytes = run.Options.Wal.SegmentBytes,
            FullStoreBackoffMax = TimeSpan.FromSeconds(10),
            Retention = TimeSpan.FromSeconds(chance.Chance(1, 3) ? 0 : chance.Between(8, 30)),
            CheckInterval = TimeSpan.FromSeconds(1),
            GapTimeout = TimeSpan.FromSeconds(6),
            UpkeepInterval = TimeSpan.FromSeconds(chance.Between(1, 5)),
            UpkeepRetryInterval = TimeSpan.FromSeconds(1),
            DeletionGrace = TimeSpan.FromSeconds(chance.Between(2, 6)),
            RestoreGrace = 3 * _clockErrorMax,
            BaseInterval = TimeSpan.FromSeconds(chance.Between(4, 20)),
            BaseTimeout = TimeSpan.FromSeconds(5),
            IsInDirectory = chance.Chance(1, 2),
        };
        Repeat(TimeSpan.FromSeconds(1), Administer);
        Repeat(TimeSpan.FromSeconds(8), Disturb);
        Repeat(TimeSpan.FromSeconds(5), () => Compare(moments: 2));
    }

    private SimulatedWorld World => _run.World;

    private DateTime Now => SimulatedArchiver.Epoch + new TimeSpan(World.Now.Ticks);

    /// <summary>
    /// Creates a coverage report that requires each counted case to occur a minimum number of times in a hundred seeds.
    /// Each minimum is about a quarter of the average.
    /// </summary>
    public static SeedReport NewReport() => new(Minimums, answeredPerSeed: 300);

    public static IReadOnlyDictionary<string, int> Minimums { get; } =
        new Dictionary<string, int>
        {
            ["fault: upload lost"] = 60,
            ["fault: answer to upload lost"] = 60,
            ["fault: upload delayed"] = 60,
            ["fault: upload repeated"] = 60,
            ["fault: upload repeated late"] = 60,
            ["fault: archive's store is full"] = 15,
            ["archive: the queue's disk failed"] = 5,
            ["archive: writes because this member leads"] = 120,
            ["archive: writes because the leader does not write"] = 65,
            ["archive: a member answered Changes"] = 10,
            ["archive: a member answered Lacking"] = 25,
            ["archive: Gap"] = 25,
            ["archive: BaseWritten"] = 125,
            ["archive: Merged"] = 500,
            ["archive: Expired"] = 35,
            ["a restored state was compared"] = 500,
            ["a restored time was compared"] = 100,
        };

    internal SimulatedArchiver Observe(SimulatedProcess process, SimulatedDisk disk)
    {
        _judges.TryAdd(process.Member, new GapJudge(World, _options, disk));
        var archiver = new SimulatedArchiver(
            process,
            _options,
            QueueDirectory.Of(disk, _run.Options),
            _judges[process.Member],
            History
        )
        {
            ClockError = World.Between(-_clockErrorMax, _clockErrorMax),
            Peers = _peers,
            OnNeedlessLoss = problem => World.Fail(problem),
        };
        _members[process.Member] = (
            archiver,
            new FaultyArchiveStore(World, _store) { FaultPercent = _run.IsHealed ? 0 : _faultPercent }
        );
        return archiver;
    }

    internal void Start(MemberId member, KvNode node) =>
        _members[member].Archiver.Start(node, _members[member].Store, () => _keys);

    internal void OnApplied(MemberId member, KvNode node, LogIndex index)
    {
        if (_appliedAt.Count == 0 || index > _appliedAt.Keys[^1])
            _appliedAt[index] = Now;
        if (index.Value % 8 == 0 && !_states.ContainsKey(index))
            _states[index] = _members[member].Archiver.State(node);
    }

    /// <summary>Checks the final archive. Call this when the cluster has healed and its clients have stopped.</summary>
    internal void Finish()
    {
        _run.Must(
            () =>
                _run.Leader is { } leader
                && _members[leader.Id].Archiver.Archiver is { HasUnarchivedChanges: false }
                && _run.Active.Any(member =>
                    _members[member.Id].Archiver.Archiver?.Health is { IsWriter: true, Problem: null, Lag.Ticks: 0 }
                )
                && leader.Node!.Status.AppliedIndex == leader.Node.Status.CommitIndex,
            "the archive does not catch up"
        );
        if (World.Failure is not null)
            return;
        Compare(moments: 10);
        Judge(reader =>
        {
            if (
                StateText.Of(ArchiveReplay.To(reader, ArchiveMoment.Latest))
                != _members[_run.Leader!.Id].Archiver.State(_run.Leader.Node!)
            )
                World.Fail("the archive's latest state is not the cluster's");
            if (ArchiveVerification.Of(reader).Faults is [var fault, ..])
                World.Fail($"the archive is not intact: {fault}");
        });
    }

    private void Repeat(TimeSpan mean, Action act) => World.After(World.Between(mean / 10, 2 * mean), () =>
        {
            if (!_run.IsHealed)
            {
                act();
                Repeat(mean, act);
                return;
            }

            _store.CapacityBytes = long.MaxValue;
            foreach (var (archiver, store) in _members.Values)
            {
                archiver.HangsUntil = default;
                store.IsDown = false;
                store.FaultPercent = 0;
            }
        });

    private void Disturb()
    {
        var until = World.Between(TimeSpan.Zero, TimeSpan.FromSeconds(12));
        if (World.Chance.Chance(1, 5))
        {
            World.Sometimes("fault: archive's store is full");
            _store.CapacityBytes = _store.UsedBytes + World.Chance.Below(20_000);
            World.After(until, () => _store.CapacityBytes = long.MaxValue);
            return;
        }

        if (World.Chance.Chance(2, 3) && _members.TryGetValue((_run.Leader ?? _run.AnyMember()).Id, out var leader))
        {
            World.Sometimes("fault: archive's threads hang");
            leader.Archiver.HangsUntil = World.Now + until;
            return;
        }

        World.Sometimes("fault: archive's store is down");
        _downUntil = World.Now + until;
        foreach (var (_, store) in _members.Values)
        {
            store.IsDown = true;
            World.After(until, () => store.IsDown = World.Now < _downUntil && store.IsDown && !_run.IsHealed);
        }
    }

    /// <summary>Changes users, roles and limits, because the run's clients change only keys and leases.</summary>
    private void Administer()
    {
        var name = FormattableString.Invariant($"n{World.Chance.Below(3)}");
        var prefix = ByteString.CopyFromUtf8(name + "/");
        (CommandKind Kind, IMessage Request) chosen = World.Chance.Below(8) switch
        {
            0 => (
                CommandKind.UserAdd,
                new AuthUserAddRequest
                {
                    Name = name,
                    Options = new UserAddOptions { NoPassword = true },
                }
            ),
            1 => (CommandKind.UserDelete, new AuthUserDeleteRequest { Name = name }),
            2 => (CommandKind.RoleAdd, new AuthRoleAddRequest { Name = name }),
            3 => (CommandKind.RoleDelete, new AuthRoleDeleteRequest { Role = name }),
            4 => (CommandKind.UserGrantRole, new AuthUserGrantRoleRequest { User = name, Role = name }),
            5 => (
                CommandKind.RoleGrantPermission,
                new AuthRoleGrantPermissionRequest
                {
                    Name = name,
                    Perm = new Permission { Key = prefix },
                }
            ),
            6 => (
                CommandKind.LimitSetWithByteRate,
                new LimitSetRequest
                {
                    Prefix = prefix,
                    Keys = 9,
                    BytesPerSecond = World.Chance.Below(2) << 20,
                }
            ),
            _ => (CommandKind.LimitRemove, new LimitRemoveRequest { Prefix = prefix }),
        };
        var command = new ByteWriter();
        CommandWriter.Write(command, RequestId.None, default, chosen.Kind, chosen.Request.ToByteArray());
        if (_run.AnyMember() is { IsUp: true } member)
            member.Process!.Run(() => member.Node!.TryPropose(RequestId.None, command.ToArray()));
    }

    private void Compare(int moments) =>
        Judge(reader =>
        {
            var spans = ArchiveSpans.Of(reader);
            bool IsOffered(LogIndex index) =>
                spans.Exists(span => span.Start.Index <= index && index <= span.End.Index);
            var oldest = Now - _options.Retention;
            if (
                _restored.Find(moment =>
                    (_options.Retention == TimeSpan.Zero || moment.Time >= oldest) && !IsOffered(moment.Index)
                ) is
                { Index.Value: > 0 } lost
            )
                World.Fail(
                    $"the archive has lost entry {lost.Index} of {ArchiveTimes.Text(lost.Time)}; it has {string.Join(", ", spans)}"
                );
            var offered = _states.Keys.Where(IsOffered).ToList();
            for (var i = 0; i < moments && offered.Count > 0; i++)
            {
                var index = offered[_sampling.Below(offered.Count)];
                var replay = ArchiveReplay.To(reader, new ArchiveMoment.AtIndex(index));
                if (StateText.Of(replay) is var state && state != _states[index])
                    World.Fail($"entry {index} was restored as {state}, but a member had {_states[index]}");
                World.Sometimes("a restored state was compared");
                _restored.Add((index, replay.Reached.Time));
            }

            if (spans.Count > 0)
                CompareByTime(reader, spans[_sampling.Below(spans.Count)]);
        });

    /// <summary>
    /// Checks that a restore to a random time gives the state after the last change up to that time, whichever full
    /// backup the restore starts from, and despite clock skew.
    /// </summary>
    private void CompareByTime(ArchiveReader reader, ArchiveSpan span)
    {
        var time = span.Start.Time.AddTicks((span.End.Time - span.Start.Time).Ticks * _sampling.Below(1000) / 1000);
        var replay = ArchiveReplay.To(reader, new ArchiveMoment.AtTime(time));
        var state = StateText.Of(replay);
        var reached = replay.Reached;
        var isLast = !reader
            .ReadChanges(reached.Time, time, static (_, _) => { })
            .Any(change => change.At.Index > reached.Index && change.At.Index <= replay.SpanEnd.Index);
        if (
            reached.Time > time
            || !isLast
            || state != StateText.Of(ArchiveReplay.To(reader, new ArchiveMoment.AtIndex(reached.Index)))
        )
            World.Fail($"{ArchiveTimes.Text(time)} was restored as {reached}, which is not the state of that time");
        // The restore must include every change that a client may have seen by that time, even if the archiving member
        // applied the change later.
        var applied = _appliedAt.LastOrDefault(entry => entry.Value < time - _clockErrorMax).Key;
        if (
            applied > reached.Index
            && applied <= replay.SpanEnd.Index
            && ArchiveReplay.To(reader, new ArchiveMoment.AtIndex(applied)) is var later
            && StateText.Of(later) != state
        )
            World.Fail(
                $"{ArchiveTimes.Text(time)} was restored as {reached}, but entry {applied} was applied at {ArchiveTimes.Text(_appliedAt[applied])}"
            );
        World.Sometimes("a restored time was compared");
    }

    private void Judge(Action<ArchiveReader> judge)
    {
        try
        {
            using var reader = new ArchiveReader(_store, History, _keys);
            judge(reader);
        }
        catch (ArchiveException fault)
        {
            World.Fail($"the archive cannot be read: {fault.Message}");
        }
    }
}
