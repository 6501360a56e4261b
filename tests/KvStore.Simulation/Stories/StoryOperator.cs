using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>Does the steps of a story, with the code that kvctl and the server use.</summary>
internal sealed class StoryOperator(Story story)
{
    private const string BackupPath = "/backup.db";

    /// <summary>After this time, the peers have noticed the stop, and redial only now and then.</summary>
    private static readonly TimeSpan _bootTime = TimeSpan.FromMilliseconds(500);

    private readonly Dictionary<(StoryAction, StoryMachine), (StoryDirectory, InitialFlags)> _copies = [];

    private SimulatedWorld World => story.World;

    /// <summary>Opens a copy of the directory, as <c>member recover</c> does. Null if that command refuses.</summary>
    public static RecoveredData? TryOpen(StoryDirectory directory)
    {
        var (disk, stores) = directory.Data.Copy();
        try
        {
            return MemberData.HasLog(disk, Story.Options) ? RecoveredData.Open(disk, stores, Story.Options) : null;
        }
        catch (StorageException refusal) when (refusal.Message.Contains("or never joined", StringComparison.Ordinal))
        {
            return null;
        }
    }

    /// <summary>
    /// False for a step that would change nothing, repeat another step, or be refused by its command.
    /// </summary>
    public bool CanDo(StoryStep step)
    {
        if (step.Machine == 0)
            return story.Machines.Count(machine => machine.IsOn == (step.Action == StoryAction.Stop)) > 1;
        var machine = story.Machines[step.Machine - 1];
        return step.Action switch
        {
            StoryAction.Stop => machine.IsOn,
            StoryAction.Start => !machine.IsOn,
            StoryAction.BootWithoutDisk => machine.IsMounted,
            StoryAction.Mount => !machine.IsMounted,
            StoryAction.RestoreAlone => true,
            StoryAction.Recover => machine.Directory.Log is not null,
            StoryAction.RemoveAndAdd => ServingWithout(machine) is not null,
            _ => _copies.ContainsKey((step.Action, machine)),
        };
    }

    public void Do(StoryStep step)
    {
        World.Note($"STEP: {step}");
        foreach (var machine in step.Machine == 0 ? story.Machines : [story.Machines[step.Machine - 1]])
            Do(step.Action, machine);
    }

    /// <summary>Makes the copy to which the action reverts the machine.</summary>
    public void Copy(StoryMachine machine, StoryAction action) =>
        _copies[(action, machine)] = (machine.Directory.Copy(), machine.Flags);

    public void ForgetCopy(StoryMachine machine, StoryAction action) => _copies.Remove((action, machine));

    /// <summary>A member of the largest cluster that has a majority without the machine, or null.</summary>
    public StoryMachine? ServingWithout(StoryMachine machine)
    {
        var others = story.Machines.Where(other => other != machine && other.HasLeader).ToList();
        int Together(StoryMachine one) => others.Count(other => other.Directory.Log == one.Directory.Log);
        int Voters(StoryMachine one) => one.Node!.Status.Members.Count(static member => !member.IsLearner);
        return others.Where(one => Together(one) > Voters(one) / 2).MaxBy(Together);
    }

    /// <summary>
    /// Removes the member at the stopped machine's address, and adds a new one with an empty directory.
    /// </summary>
    public bool TryAdd(StoryMachine machine, StoryMachine serving)
    {
        var urls = machine.Machine.PeerUrls;
        if (Replacements.OwnerOf(urls, serving.Node!.Status.Members) is { } old)
        {
            serving.Directory.Log!.History.Removed.Add(old.Id);
            var removal = new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = old.Id };
            if (!TryChange(serving, removal, status => status.Find(old.Id) is null))
                return false;
        }

        var addition = new MembershipRequest
        {
            Kind = MembershipRequestKind.AddLearner,
            Member = MemberIdentity.OfAdded(urls, World.Chance.NextUInt64()),
            PeerUrls = urls,
            AutoPromote = true,
        };
        if (!TryChange(serving, addition, status => status.Find(addition.Member) is not null))
            return false;
        var listed = serving.Node.Status.Members.Select(member => story.Datacenter.At(member.PeerUrls));
        machine.Flags = Story.FlagsOf(machine, InitialState.Existing, listed);
        machine.Directory = new StoryDirectory(story.EmptyData());
        return true;
    }

    public void Do(StoryAction action, StoryMachine machine)
    {
        var serving = ServingWithout(machine);
        if (action != StoryAction.Start)
            machine.SwitchOff();
        switch (action)
        {
            case StoryAction.Stop:
                return;
            case StoryAction.BootWithoutDisk or StoryAction.Mount:
                machine.ToggleMount();
                break;
            case StoryAction.RevertToCommonCopy or StoryAction.RevertOneStep or StoryAction.RevertToLoneCopy:
                Revert(machine, action);
                break;
            case StoryAction.RestoreAlone:
                Restore(machine);
                break;
            case StoryAction.Recover:
                Recover(machine);
                break;
            case StoryAction.RemoveAndAdd:
                TryAdd(machine, serving!);
                break;
        }

        if (action != StoryAction.Start)
            World.RunUntil(World.Now + _bootTime);
        machine.SwitchOn();
    }

    private bool TryChange(StoryMachine serving, MembershipRequest change, Predicate<NodeStatus> isDone) =>
        story.TryUntil(() =>
        {
            if (serving.HasLeader && story.LeaderOf(serving) is { } leader)
                story.Client.Ask(leader, change);
            return serving.Node is { } node && isDone(node.Status);
        });

    private void Revert(StoryMachine machine, StoryAction action)
    {
        var (copy, flags) = _copies[(action, machine)];
        if (!machine.IsMounted && action != StoryAction.RevertOneStep)
            machine.ToggleMount();
        machine.Directory = copy.Copy();
        machine.Flags = flags;
    }

    /// <summary>The backup is from the instant of the common copy.</summary>
    private void Restore(StoryMachine machine)
    {
        var (source, _) = _copies[(StoryAction.RevertToCommonCopy, story.Machines[0])];
        using var data = TryOpen(source)!;
        var image = SnapshotImage.Of(data.Store, static () => true)!;
        var disk = new SimulatedDisk(new Prng(0));
        disk.WriteAll(BackupPath, [.. image.Pieces(4096).SelectMany(static piece => piece.ToArray())]);
        var backup = SnapshotSource.Open(disk.Open(BackupPath), BackupPath);
        Replace(machine, machine.Flags.Cluster, store => SnapshotRestore.Fill(store, backup, bump: 0));
    }

    /// <summary>Recovers as with --force, so also beside members that serve.</summary>
    private void Recover(StoryMachine machine)
    {
        using var data = TryOpen(machine.Directory);
        if (data is null)
            return;
        var revision = RestoreClock.RevisionAbove(data.Revision, story.Date);
        Replace(machine, data.Plan, store =>
        {
            data.Fill(store, revision, static () => { });
            return revision;
        });
    }

    private void Replace(StoryMachine machine, BootstrapPlan plan, Func<IOrderedStore, Revision> fill)
    {
        var data = story.EmptyData();
        var dated = plan with { TermMin = RestoreClock.TermAt(story.Date) };
        SnapshotRestore.Run(data.Disk, data.Stores, NoTrace.Instance, fill, dated, Story.Options);
        machine.Directory = new StoryDirectory(data) { IsByOperator = true };
    }
}
