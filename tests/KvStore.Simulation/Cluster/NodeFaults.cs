using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Faults that only whole members have, drawn like those of <see cref="KvStore.Simulation.FaultPlan"/>: each present or
/// absent on its own.
/// </summary>
internal sealed record NodeFaults
{
    /// <summary>The mean time between two faults of a class, here and below. Null turns the class off.</summary>
    public TimeSpan? MembershipEvery { get; private init; }

    public TimeSpan? DiskFullEvery { get; private init; }

    public TimeSpan? HangEvery { get; private init; }

    public TimeSpan? SlowLinkEvery { get; private init; }

    public TimeSpan? LongAbsenceEvery { get; private init; }

    /// <summary>The percentage of process exits after which a bit flips in a sealed segment of the log.</summary>
    public int BitRotPercent { get; private init; }

    /// <summary>A lane that takes up to <see cref="SlowLaneDelay"/> for a batch.</summary>
    public string? SlowLane { get; private init; }

    public TimeSpan SlowLaneDelay { get; private init; }

    /// <summary>The maximum number of messages in a lane. Null means the production capacity.</summary>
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
        };
    }

    private static TimeSpan? Sometimes(Prng chance, int seconds) =>
        chance.Chance(1, 2) ? TimeSpan.FromMilliseconds(chance.Between(seconds * 250, seconds * 2000)) : null;
}
