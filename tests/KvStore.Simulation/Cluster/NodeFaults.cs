using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The faults of a <see cref="NodeRun"/> beyond its <see cref="KvStore.Simulation.FaultPlan"/>. As in that plan, the
/// seed turns each kind of fault on or off independently.
/// </summary>
internal sealed record NodeFaults
{
    /// <summary>
    /// The mean time between two membership changes, or null for none. The other intervals below work the same way.
    /// </summary>
    public TimeSpan? MembershipEvery { get; private init; }

    public TimeSpan? DiskFullEvery { get; private init; }

    public TimeSpan? SettingEvery { get; private init; }

    public TimeSpan? HangEvery { get; private init; }

    public TimeSpan? SlowLinkEvery { get; private init; }

    public TimeSpan? LongAbsenceEvery { get; private init; }

    /// <summary>The percentage of process exits after which a bit flips in a sealed segment of the log.</summary>
    public int BitRotPercent { get; private init; }

    /// <summary>
    /// The name of a lane (worker thread) that takes up to <see cref="SlowLaneDelay"/> for each batch of messages, or
    /// null.
    /// </summary>
    public string? SlowLane { get; private init; }

    public TimeSpan SlowLaneDelay { get; private init; }

    /// <summary>
    /// The maximum number of messages in the queue of a lane (worker thread). Null means the production capacity.
    /// </summary>
    public int? LaneCapacityMax { get; private init; }

    public static NodeFaults Of(Prng chance)
    {
        string[] lanes = ["consensus", "apply", "watch", "background"];
        return new NodeFaults
        {
            MembershipEvery = Sometimes(chance, 4),
            DiskFullEvery = Sometimes(chance, 15),
            HangEvery = Sometimes(chance, 10),
            SlowLinkEvery = Sometimes(chance, 10),
            LongAbsenceEvery = Sometimes(chance, 20),
            BitRotPercent = chance.Chance(1, 3) ? chance.Below(60) : 0,
            SlowLane = chance.Chance(1, 3) ? lanes[chance.Below(lanes.Length)] : null,
            SlowLaneDelay = TimeSpan.FromMilliseconds(chance.Between(1, 60)),
            LaneCapacityMax = chance.Chance(1, 4) ? 4 + chance.Below(60) : null,
            SettingEvery = Sometimes(chance, 3),
        };
    }

    private static TimeSpan? Sometimes(Prng chance, int seconds) =>
        chance.Chance(1, 2) ? TimeSpan.FromMilliseconds(chance.Between(seconds * 250, seconds * 2000)) : null;
}
