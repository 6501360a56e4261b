namespace KvStore.Simulation;

/// <summary>The rates of network faults, per thousand messages.</summary>
public sealed record NetworkFaults
{
    public static readonly NetworkFaults None = new();

    public int DroppedPerMille { get; init; }

    public int DuplicatedPerMille { get; init; }

    /// <summary>
    /// If true, messages on the channel for log entries are duplicated too. Simulations of complete nodes turn this
    /// off, because a duplicated forwarded proposal would be applied twice. The real transport never duplicates a
    /// frame.
    /// </summary>
    public bool DuplicatesLogFrames { get; init; } = true;

    /// <summary>The rate of frames that arrive with one bit flipped.</summary>
    public int CorruptedPerMille { get; init; }

    /// <summary>The rate of frames that may overtake other frames of their channel.</summary>
    public int ReorderedPerMille { get; init; }

    /// <summary>The rate of frames that are delayed by up to <see cref="LateMax"/>.</summary>
    public int LatePerMille { get; init; }

    /// <summary>
    /// The rate of frames on a cut link whose sender is told that the peer is unreachable. A real connection also fails
    /// eventually, but usually much later.
    /// </summary>
    public int CutsNoticedPerMille { get; init; } = 50;

    public TimeSpan DelayMin { get; init; } = TimeSpan.FromMicroseconds(100);

    public TimeSpan DelayMax { get; init; } = TimeSpan.FromMilliseconds(2);

    public TimeSpan LateMax { get; init; } = TimeSpan.FromSeconds(5);
}
