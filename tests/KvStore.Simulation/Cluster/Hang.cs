using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>A way in which a member is half dead: some of its lanes stand still, or its whole process.</summary>
/// <param name="Name">For the transcript and the counts.</param>
/// <param name="Lanes">None for the whole process.</param>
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

    /// <summary>Seconds, and rarely minutes.</summary>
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
