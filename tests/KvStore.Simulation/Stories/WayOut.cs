using KvStore.Node;

namespace KvStore.Simulation;

/// <summary>
/// Checks FENCE-3 at the end of a story. An operator reads what each refused member says, and runs only the commands
/// that it names. Then the member must serve, and each acknowledged write must be there, or have been warned of.
/// </summary>
internal sealed class WayOut(Story story)
{
    private static readonly string[] _rebuild =
    [
        "add it again with an empty data directory",
        "add it with an empty data directory",
        "replace the member",
        "replace that member",
    ];

    private SimulatedWorld World => story.World;

    public void Check()
    {
        var refused = story.Machines.Where(static machine => machine.IsOn && TextOf(machine) is not null);
        var texts = refused.Select(static machine => (Machine: machine, Text: TextOf(machine)!)).ToList();
        foreach (var (machine, text) in texts)
        {
            if (World.Failure is null && !machine.HasLeader)
                Follow(machine, text);
        }
    }

    private static string? TextOf(StoryMachine machine) =>
        machine.IsOutvoted ? Remedies.ChooseSide : machine.Directory.Refusal;

    private void Follow(StoryMachine machine, string text)
    {
        World.Note($"WAY OUT for {machine}");
        var serving = story.Operator.ServingWithout(machine);
        if (serving is null)
        {
            // A removed member is no part of its cluster, so it need not say how to revive that cluster.
            if (machine.Directory.IsRemoved || text.Contains(Remedies.AfterRemoval, StringComparison.Ordinal))
                return;
            serving = RecoverNewest(machine, text);
        }

        if (serving is not null && serving != machine)
            Rebuild(machine, serving, text);
    }

    /// <summary>Returns the machine that serves afterwards, or null if the story has failed.</summary>
    private StoryMachine? RecoverNewest(StoryMachine refused, string text)
    {
        World.Sometimes("way out: recover");
        MustName(refused, text, ["kvctl member recover"]);
        story.Operator.Do(new StoryStep(StoryAction.Stop, 0));
        var directories = story.Machines.Select(static machine => machine.Directory).ToList();
        var newest = story.Machines.MaxBy(LastEntryOf)!;
        var source = newest.Directory;
        if (LastEntryOf(newest) == default)
        {
            MustName(refused, text, ["restore a backup"]);
            newest.Flags = Story.FlagsOf(newest, InitialState.New, [newest.Machine]);
            story.Operator.Do(StoryAction.RestoreAlone, newest);
        }
        else
        {
            story.Operator.Do(StoryAction.Recover, newest);
        }

        MustServe(newest, text);
        var kept = story.Client.Read(newest);
        foreach (var directory in directories)
            MustKeepOrWarn(directory, source, kept, text);
        return World.Failure is null ? newest : null;
    }

    private void Rebuild(StoryMachine machine, StoryMachine serving, string text)
    {
        World.Sometimes("way out: remove and add");
        MustName(machine, text, _rebuild);
        var old = machine.Directory;
        story.Operator.Do(StoryAction.RemoveAndAdd, machine);
        MustServe(machine, text);
        var kept = story.Client.Read(machine);
        MustKeepOrWarn(serving.Directory, serving.Directory, kept, text);
        MustKeepOrWarn(old, serving.Directory, kept, text);
    }

    /// <summary>What --dry-run shows.</summary>
    private static (ulong Term, ulong Index) LastEntryOf(StoryMachine machine)
    {
        using var data = StoryOperator.TryOpen(machine.Directory);
        return data is null ? default : (data.Last.Term.Value, data.Last.Index.Value);
    }

    private void MustName(StoryMachine machine, string text, string[] wordings)
    {
        if (!wordings.Any(text.Contains))
            World.Fail($"FENCE-3: the way out for {machine} is \"{wordings[0]}\", but it says: {text}");
    }

    private void MustServe(StoryMachine machine, string text)
    {
        if (!story.TryUntil(() => machine.Node is { Status.IsVoter: true } && story.Client.TryWrite(machine)))
            World.Fail($"FENCE-3: {machine} does not serve after this advice: {text}");
    }

    /// <summary>No warning excuses the loss of a write from the log with which the operator has continued.</summary>
    private void MustKeepOrWarn(StoryDirectory directory, StoryDirectory source, List<int> kept, string text)
    {
        var isContinued = directory == source || (directory.Log is not null && directory.Log == source.Log);
        var isWarnedOf = !isContinued && text.Contains("may have writes", StringComparison.Ordinal);
        if (!isWarnedOf && directory.Writes.Except(kept).ToList() is [var lost, ..])
            World.Fail($"FENCE-3: write {lost} is lost after this advice: {text}");
    }
}
