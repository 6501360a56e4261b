using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Detects a member that makes no progress. A part that has work, and does not advance for an election timeout, is
/// stalled. A member whose Log or Apply lane is stalled is sick. Raft acts on <see cref="Health"/>; health checks,
/// metrics and the log show the stall.
/// </summary>
/// <remarks>
/// N-10: the verdict needs no lane. The ticking thread computes it from counters, and any thread may read it.
///   Consensus, Apply and Watch get every tick, so they always have work.
/// </remarks>
internal sealed class Vitals
{
    /// <summary>
    /// After this member has stalled for this many election timeouts, a slow peer counts as healthy, because it serves
    /// clients better than this member does.
    /// </summary>
    private const int SlowPeerIsBetterTimeouts = 5;

    private readonly NodeOptions _options;
    private readonly StallTimer[] _timers = new StallTimer[(int)StallKind.Commit + 1];
    private long _tickedAt;

    // How many batches the Background lane had counted when the latest snapshot message arrived.
    private long _partArrivedAt = -1;
    private TimeSpan _healthyPeerFor;
    private volatile Verdict _verdict = Verdict.Healthy;

    public Vitals(NodeOptions options)
    {
        _options = options;
        for (var i = 0; i < _timers.Length; i++)
            _timers[i] = new StallTimer(options, options.ElectionTimeout * (TimeoutsUntil((StallKind)i) - 1));
    }

    /// <summary>
    /// Set by <see cref="SnapshotRoom"/> while a learner backs off after a snapshot that did not fit on its disk.
    /// </summary>
    public bool LacksDisk
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public WorkMeter Consensus { get; } = new();

    public WorkMeter Log { get; } = new();

    public WorkMeter Apply { get; } = new();

    public WorkMeter Watch { get; } = new();

    public WorkMeter Background { get; } = new();

    public MemberHealth Health => _verdict.Health;

    /// <summary>
    /// The current stall, or null. If ticks have stopped, it blames the Consensus lane: the ticking thread, which
    /// detects stalls, may be stuck in that lane.
    /// </summary>
    public Stall? StallAt(Instant now)
    {
        var silence = now - new Instant(Volatile.Read(ref _tickedAt));
        return silence > _options.RequestTimeout ? new Stall(StallKind.Consensus, silence) : _verdict.Stall;
    }

    /// <summary>
    /// Notes that the Background lane has snapshot work. Call this before posting the snapshot part. Any thread.
    /// </summary>
    public void OnSnapshotPart() => Volatile.Write(ref _partArrivedAt, Background.Reading.Batches);

    public void Tick(Instant now, NodeStatus status)
    {
        // Count a long gap as one tick: if the whole process was stopped, the lanes had no chance to advance.
        var passed = now - new Instant(_tickedAt);
        if (passed > 2 * _options.TickInterval)
            passed = _options.TickInterval;
        Volatile.Write(ref _tickedAt, now.Ticks);
        Timer(StallKind.Consensus).Tick(passed, hasWork: true, Consensus.Reading);
        Timer(StallKind.Log).Tick(passed, status.IsPersisting, Log.Reading);
        Timer(StallKind.Apply).Tick(passed, hasWork: true, Apply.Reading);
        Timer(StallKind.Watch).Tick(passed, hasWork: true, Watch.Reading);
        var hasPart = !status.IsLeader && Volatile.Read(ref _partArrivedAt) == Background.Reading.Batches;
        var snapshotProgress = (Background.Reading.Batches, Apply.Reading.Steps);
        Timer(StallKind.Snapshot).Tick(passed, hasPart || status.IsInstalling, snapshotProgress);
        var hasBacklog = status.CommitIndex > status.AppliedIndex + _options.CommitApplyGapMax;
        Timer(StallKind.Backlog).Tick(passed, hasBacklog, reading: default);
        var awaitsCommit = status.HasLeader && status.LastIndex > status.CommitIndex;
        Timer(StallKind.Commit).Tick(passed, awaitsCommit, ((long)status.CommitIndex.Value, 0));
        var health = JudgeHealth();
        var stall = FirstStall();
        Check.That(health != MemberHealth.Sick || stall is { IsHang: true }, "a sick member can say which lane hangs");
        // After this member has stalled for long, treat slow peers as healthy enough to take its clients. Skip this if
        // the member is itself only slow, and so no worse than those peers.
        var worst =
            health != MemberHealth.Slow && stall?.Duration > _options.ElectionTimeout * SlowPeerIsBetterTimeouts
                ? MemberHealth.Slow
                : MemberHealth.Healthy;
        // A peer counts only after an election timeout of health, because disks that stalled together do not recover in
        // the same tick.
        _healthyPeerFor = status.HealthOfOthers <= worst ? _healthyPeerFor + passed : TimeSpan.Zero;
        if (stall is { } found && _healthyPeerFor >= _options.ElectionTimeout)
            stall = found with { HasHealthyPeer = true };
        _verdict = health == MemberHealth.Healthy && stall is null ? Verdict.Healthy : new Verdict(health, stall);
    }

    /// <summary>For how many election timeouts a part may show no progress.</summary>
    private static int TimeoutsUntil(StallKind stall) =>
        stall switch
        {
            // A snapshot ends by flushing a whole memtable, which reports no progress.
            StallKind.Snapshot => 5,
            // A commit needs two members in turn, and each may pause for nearly a timeout without being stalled.
            StallKind.Commit => 2,
            _ => 1,
        };

    private StallTimer Timer(StallKind kind) => _timers[(int)kind];

    /// <summary>
    /// Rates this member's health. A stalled Watch lane or a backlog harms only its own clients, so the member is then
    /// slow (not preferred as leader), but not sick (replaced as leader).
    /// </summary>
    private MemberHealth JudgeHealth()
    {
        var log = Timer(StallKind.Log);
        var apply = Timer(StallKind.Apply);
        if (log.Stalled is not null || apply.Stalled is not null)
            return MemberHealth.Sick;
        var delaysOwnClients = (Timer(StallKind.Watch).Stalled ?? Timer(StallKind.Backlog).Stalled) is not null;
        return log.IsSlow || apply.IsSlow || delaysOwnClients ? MemberHealth.Slow : MemberHealth.Healthy;
    }

    private Stall? FirstStall()
    {
        for (var i = 0; i < _timers.Length; i++)
        {
            if (_timers[i].Stalled is { } duration)
                return new Stall((StallKind)i, duration);
        }

        return null;
    }

    private sealed record Verdict(MemberHealth Health, Stall? Stall)
    {
        public static readonly Verdict Healthy = new(MemberHealth.Healthy, Stall: null);
    }
}
