namespace KvStore.Simulation;

/// <summary>One action of an operator or a machine. The machines are numbered from 1, and 0 means all.</summary>
public readonly record struct StoryStep(StoryAction Action, int Machine)
{
    public const int Machines = 3;

    /// <summary>Every step that a story can have. <see cref="StoryOperator.CanDo"/> says when.</summary>
    public static IReadOnlyList<StoryStep> All { get; } =
    [
        new(StoryAction.Stop, 0),
        new(StoryAction.Start, 0),
        .. from action in Enum.GetValues<StoryAction>()
        from machine in Enumerable.Range(1, Machines)
        select new StoryStep(action, machine),
    ];

    public override string ToString()
    {
        var name = Machine == 0 ? "all" : $"m{Machine}";
        return Action switch
        {
            StoryAction.Stop => $"stop {name}",
            StoryAction.Start => $"start {name}",
            StoryAction.BootWithoutDisk => $"boot {name} without its disk",
            StoryAction.Mount => $"mount the disk of {name} again",
            StoryAction.RevertToCommonCopy => $"revert {name} to the common copy",
            StoryAction.RevertOneStep => $"revert {name} by one step",
            StoryAction.RevertToLoneCopy => $"revert {name} to when it was alone",
            StoryAction.RestoreAlone => $"restore {name} alone",
            StoryAction.Recover => $"recover {name}",
            _ => $"remove and add {name}",
        };
    }
}

/// <summary>Each action but the first ends with a start of the machine.</summary>
public enum StoryAction
{
    Stop,
    Start,

    /// <summary>
    /// The data directory is then the mount point, which keeps what an earlier such boot has written.
    /// </summary>
    BootWithoutDisk,
    Mount,

    /// <summary>All machines were copied at one instant, so long ago that each peer knows of later entries.</summary>
    RevertToCommonCopy,

    /// <summary>This copy lacks only the last seconds, which the peers may not know.</summary>
    RevertOneStep,
    RevertToLoneCopy,

    /// <summary>Restores a backup with the machine's usual flags.</summary>
    RestoreAlone,
    Recover,
    RemoveAndAdd,
}
