using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>A fault that stalls some of a member's lanes (its worker threads), or its whole process.</summary>
/// <param name="Name">The fault's name in the transcript and the counters.</param>
/// <param name="Lanes">The lanes that stall; empty for the whole process.</param>
internal sealed record Hang(string Name, string[] Lanes)
{
    public static readonly Hang Disk = new("disk", ["log", "apply", "watch", "background"]);

    private static readonly Hang[] _all =
    [
        new("log", ["log"]),
        new("store", ["apply", "watch", "background"]),
        Disk,
        new("apply", ["apply"]),
        new("watch", ["watch"]),
        new("background", ["background"]),
        new("consensus", ["consensus"]),
        new("process", []),
    ];

    public static Hang Any(Prng chance) => _all[chance.Below(_all.Length)];

    /// <summary>Draws the duration of a hang: usually seconds, rarely minutes.</summary>
    public static TimeSpan AnyDuration(SimulatedWorld world) =>
        world.Chance.Chance(1, 40)
            ? world.Between(TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(3))
            : world.Between(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(12));

    public void Begin(SimulatedProcess process, TimeSpan duration)
    {
        process.World.Sometimes($"fault: {Name} hangs");
        process.World.Note($"member {process.Member}: {Name} hangs for {duration}");
        if (Lanes.Length == 0)
            process.Pause(duration);
        else
            process.Hang(duration, Lanes);
    }
}
