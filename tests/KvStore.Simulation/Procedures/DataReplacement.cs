using KvStore.Archive;
using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Makes a machine's next data directory, as kvctl does when it replaces a member's data. The old directory stays on
/// the disk meanwhile, so that the new directory can take over the changes that are not yet uploaded to the backup
/// archive.
/// </summary>
internal sealed class DataReplacement
{
    private readonly NodeOptions _options;
    private readonly NodeOptions _old;
    private readonly DataDirectory _new;

    /// <summary>Stops the machine's member, if it has one.</summary>
    public DataReplacement(ProcedureRun run, Machine machine)
    {
        _options = run.Options;
        _old = _options with { DataDirectory = "/before" };
        _new = DataDirectory.Empty(run.World.Chance, _options);
        if (machine.Member is { } member)
        {
            member.SwitchOff();
            _new = _new with { Disk = member.Data.Disk.Copy() };
            _new.Disk.Rename(_options.DataDirectory, _old.DataDirectory);
            _new.Disk.CreateDirectory(_options.DataDirectory);
        }

        WaitingChanges = new QueueHandover(_new.Disk, _old);
    }

    public QueueHandover WaitingChanges { get; }

    /// <summary>Options whose data directory is a scratch folder, for the temporary files of a recovery.</summary>
    public NodeOptions Scratch => _options with { DataDirectory = _old.DataDirectory + "/copy" };

    public DataDirectory Finish(BootstrapPlan plan, Func<IOrderedStore, Revision> fill)
    {
        // Real members take their first term from their clocks, so each member gets another term here.
        var term = Term.Max(plan.TermMin, new Term(plan.Self.Value % 1000));
        SnapshotRestore.Run(_new.Disk, _new.Stores, NoTrace.Instance, fill, plan with { TermMin = term }, _options);
        WaitingChanges.CarryTo(_options);
        _new.Disk.DeleteDirectory(_old.DataDirectory);
        _new.Disk.SyncDirectory("/");
        return _new;
    }
}
