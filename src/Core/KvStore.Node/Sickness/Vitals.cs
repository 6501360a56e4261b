using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// The one rule for a member that makes no progress: a part that has work, and does not advance for an election
/// timeout, is stalled. A member whose Log or Apply lane is stalled is sick. Raft acts on <see cref="Fitness"/>; health
/// checks, metrics and the log show the stall.
/// </summary>
/// <remarks>
/// N-10: the verdict needs no lane. The thread of the ticks makes it from counters, and any thread may read it.
///   Consensus, Apply and Watch get every tick, so they always have work.
/// </remarks>
internal sealed class Vitals
{
    /// <summary>
    /// The last step of receiving a snapshot flushes a whole memory table, and its steps are not counted.
    /// </summary>
    private const int SnapshotTimeouts = 5;

    /// <summary>After a stall of so many election timeouts, even a slow member is better than this one.</summary>
    private const int SlowPeerIsBetterTimeouts = 5;

    private readonly NodeOptions _options;
    private readonly StallTimer[] _timers = new StallTimer[(int)StallKind.Commit + 1];
    private long _tickedAt;

    // The number of the Background lane's batches when the last part of a snapshot arrived.
    private long _partArrivedAt = -1;
    private TimeSpan _healthyPeerFor;
    private volatile Verdict _verdict = Verdict.Healthy;

    public Vitals(NodeOptions options)
    {
        _options = options;
        for (var i = 0; i < _timers.Length; i++)
            _timers[i] = new StallTimer(
                options,
                options.ElectionTimeout * ((StallKind)i == StallKind.Snapshot ? SnapshotTimeouts - 1 : 0)
            );
    }

    /// <summary>Set by <see cref="SnapshotRoom"/> while a learner pauses after a snapshot that did not fit.</summary>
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

    public Fitness Fitness => _verdict.Fitness;

    /// <summary>
    /// The thread of the ticks may run the Consensus lane. If that lane never returns, there are no more verdicts.
    /// </summary>
    public Stall? StallAt(Instant now)
    {
        var silence = now - new Instant(Volatile.Read(ref _tickedAt));
        return silence > _options.RequestTimeout ? new Stall(StallKind.Consensus, silence) : _verdict.Stall;
    }

    /// <summary>Call this before the part is posted. Any thread.</summary>
    public void OnSnapshotPart() => Volatile.Write(ref _partArrivedAt, Background.Reading.Batches);

    public void Tick(Instant now, NodeStatus status)
    {
        // If the whole process was stopped, the lanes had no chance to advance.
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
        var fitness = JudgeFitness();
        var stall = FirstStall();
        Check.That(fitness != Fitness.Sick || stall is { IsHang: true }, "a sick member can say which lane hangs");
        // A member whose stall makes it only slow must not take the others for better if they are the same.
        var worst =
            fitness != Fitness.Slow && stall?.Duration > _options.ElectionTimeout * SlowPeerIsBetterTimeouts
                ? Fitness.Slow
                : Fitness.Fit;
        // Disks that stalled together do not return in the same tick, so another member must have been sound for a
        // while.
        _healthyPeerFor = status.FitnessOfOthers <= worst ? _healthyPeerFor + passed : TimeSpan.Zero;
        if (stall is { } found && _healthyPeerFor >= _options.ElectionTimeout)
            stall = found with { HasHealthyPeer = true };
        _verdict = fitness == Fitness.Fit && stall is null ? Verdict.Healthy : new Verdict(fitness, stall);
    }

    private StallTimer Timer(StallKind kind) => _timers[(int)kind];

    /// <summary>
    /// A stalled Watch lane or a backlog harms only this member's own clients. That is a reason not to be chosen, but
    /// none for an election.
    /// </summary>
    private Fitness JudgeFitness()
    {
        var log = Timer(StallKind.Log);
        var apply = Timer(StallKind.Apply);
        if (log.Stalled is not null || apply.Stalled is not null)
            return Fitness.Sick;
        var delaysOwnClients = (Timer(StallKind.Watch).Stalled ?? Timer(StallKind.Backlog).Stalled) is not null;
        return log.IsSlow || apply.IsSlow || delaysOwnClients ? Fitness.Slow : Fitness.Fit;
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

    private sealed record Verdict(Fitness Fitness, Stall? Stall)
    {
        public static readonly Verdict Healthy = new(Fitness.Fit, Stall: null);
    }
}
