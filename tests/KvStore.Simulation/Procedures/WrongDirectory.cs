namespace KvStore.Simulation;

/// <summary>A directory that is mounted in place of a member's own.</summary>
internal sealed class WrongDirectory(WrongKind kind, DataDirectory data)
{
    public WrongKind Kind => kind;

    public DataDirectory Data => data;

    /// <summary>How many processes have exited because of this directory.</summary>
    public int Refusals { get; set; }

    /// <summary>
    /// True while a process cannot know that the directory is wrong, because only a peer can tell it.
    /// </summary>
    public bool MayRun => Refusals == 0 && kind is WrongKind.RolledBack or WrongKind.Wiped;
}

internal enum WrongKind
{
    RolledBack,
    Wiped,
    Swapped,
    Cloned,
}
