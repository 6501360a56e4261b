namespace KvStore.Ctl;

/// <summary>A word of the command line that names a command or a group of commands.</summary>
internal abstract class TreeCommand(string name, string summary) : Command(name, summary)
{
    /// <summary>
    /// Whether a unique prefix of the name is accepted. False for a name that would make one of etcdctl's short forms
    /// ambiguous: `t` means `txn`, and `do` means `downgrade`.
    /// </summary>
    public bool MayBeShortened { get; init; } = true;

    /// <summary>
    /// Whether etcd's tools lack this command, or all commands of this group, so that its errors need not be theirs.
    /// </summary>
    public abstract bool IsOwn { get; }
}

/// <summary>A group of commands, such as `lease`. Its commands are listed in alphabetical order.</summary>
internal sealed class CommandGroup(string name, string summary) : TreeCommand(name, summary)
{
    public override bool IsOwn => Subcommands.All(static child => child is TreeCommand { IsOwn: true });
}
