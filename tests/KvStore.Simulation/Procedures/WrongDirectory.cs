namespace KvStore.Simulation;

/// <summary>A directory that is mounted in place of a member's own.</summary>
internal sealed class WrongDirectory(WrongKind kind, DataDirectory data)
{
    public WrongKind Kind => kind;

    public DataDirectory Data => data;

    /// <summary>How many processes have exited because this data directory was detected as wrong.</summary>
    public int Refusals { get; set; }

    /// <summary>
    /// True if a process may still run on this data directory: it is rolled back, wiped or overtaken, which only a
    /// peer can detect, and no peer has refused it yet.
    /// </summary>
    public bool MayRun => Refusals == 0 && kind is WrongKind.RolledBack or WrongKind.Wiped or WrongKind.Overtaken;
}

internal enum WrongKind
{
    RolledBack,
    Wiped,
    Swapped,
    Cloned,

    /// <summary>The member's own directory, after <see cref="OvertakingCopies"/> have gone on without it.</summary>
    Overtaken,

    /// <summary>A snapshot that is the right directory once all <see cref="RevertedMachines"/> are back.</summary>
    Reverted,
}
