using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Asks peers for a store while the store of one process is damaged, as the server's DamageRepair and StorelessRepair
/// do. It only picks donors and waits; each decision is the product's. A <see cref="ForeignDonor"/> may answer.
/// </summary>
internal sealed class SimulatedRepairs(NodeRun run, NodeMember member, SimulatedProcess process, IRepairTarget target)
{
    private static readonly TimeSpan _pollMax = TimeSpan.FromMilliseconds(500);

    private StoreRepair? _repair;

    /// <summary>The stranger that has taken the place of the present donor, or null.</summary>
    public ForeignDonor? Stranger { get; private set; }

    public bool IsReceiving => _repair is { Stage: RepairStage.Receiving or RepairStage.Received };

    private SimulatedWorld World => run.World;

    public void Begin() => process.After(World.Between(TimeSpan.Zero, _pollMax), Poll);

    private void Poll()
    {
        if (_repair is { Stage: RepairStage.Received })
        {
            World.Sometimes(
                target is KvNode ? "a running member fetched a store" : "a storeless member fetched a store"
            );
            if (run.Leader is null)
                World.Sometimes("a store was fetched without a leader");
            member.RestartWith(_repair);
            return;
        }

        if (_repair is { Stage: RepairStage.Failed })
        {
            World.Sometimes(
                $"a repair failed: {string.Concat(_repair.Problem.TakeWhile(static c => !char.IsDigit(c)))}"
            );
            _repair = null;
            Stranger?.End();
            Stranger = null;
        }

        if (_repair is null && target is not KvNode { Damage: null } && run.AnyMember() is var donor && donor != member)
            Ask(donor);
        Begin();
    }

    private void Ask(NodeMember donor)
    {
        var repair = new StoreRepair(donor.Id, RepairCause.Damage, DamageFaults.History);
        _repair = repair;
        target.Expect(repair);
        if (!donor.IsUp || run.Network.IsCut(member.Id, donor.Id))
            repair.GiveUp("it does not answer");
        else if (World.Chance.Chance(1, 5))
            Stranger = ForeignDonor.Send(run, donor, member, repair, target);
        else
            donor.Process!.Run(() => Answer(donor.Node!, repair));
    }

    private void Answer(KvNode donor, StoreRepair repair)
    {
        if (donor.Damage is not null)
            repair.GiveUp("its store is damaged, too");
        else if (!donor.TryAsk(RequestId.None, new NodeRequest.SendStore(member.Id, donor.Status.Term)))
            repair.GiveUp("it is too busy");
    }
}
