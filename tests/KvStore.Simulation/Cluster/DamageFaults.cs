using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Commands;

namespace KvStore.Simulation;

/// <summary>
/// Damages the stores of a <see cref="NodeRun"/> beside its other faults, and checks the rules of DAMAGE.md. Any number
/// of members may be damaged at once. The usual checkers show that no wrong data is served, and no write is lost.
/// </summary>
public sealed class DamageFaults
{
    /// <summary>The ID of the cluster's history. An archive of the run has the same.</summary>
    internal const ulong History = 0xA1;

    private readonly NodeRun _run;

    internal DamageFaults(NodeRun run) => _run = run;

    /// <summary>What a hundred seeds must reach. Each minimum is about a quarter of the average.</summary>
    public static IReadOnlyDictionary<string, int> Minimums { get; } =
        new Dictionary<string, int>
        {
            ["fault: store damaged: Block"] = 50,
            ["fault: store damaged: FailedMerge"] = 12,
            ["fault: store damaged: Manifest"] = 15,
            ["a read met damage"] = 25,
            ["a watch stream met damage"] = 25,
            ["a member could not apply its log"] = 10,
            ["a running member fetched a store"] = 35,
            ["a storeless member fetched a store"] = 20,
            ["a store was fetched without a leader"] = 15,
            ["a fetched store was installed"] = 55,
            ["a member had to repair itself in a healed cluster"] = 15,
            ["a repair failed: its store is damaged, too"] = 100,
            ["a repair failed: its store ends at entry "] = 15,
            ["a repair failed: the store belongs to another history"] = 50,
            ["DamagedStoreRemoved"] = 1,
        };

    private SimulatedWorld World => _run.World;

    public static SeedReport NewReport() => new(Minimums, answeredPerSeed: 250);

    internal static NodeOptions WithScrub(NodeOptions options, Prng chance) =>
        options with
        {
            ScrubInterval = TimeSpan.FromSeconds(chance.Between(2, 20)),
            ScrubStepBytes = 1 << (int)chance.Between(10, 16),
        };

    /// <summary>Gives the cluster's history its ID, as the leader's gate would.</summary>
    internal void ProposeHistory()
    {
        if (_run.Leader is not { Node.Status.History: 0 } leader)
            return;
        var command = new Command { MemberAttributes = new MemberAttributes { History = History } }.ToByteArray();
        leader.Process!.Run(() => leader.Node!.TryPropose(RequestId.None, command));
    }

    internal void DamageOne()
    {
        var member = _run.AnyMember();
        var kind = World.Chance.Chance(1, 2) ? DamageKind.Block : (DamageKind)World.Chance.Below(3);
        if (member.StorePath is not { } path || !member.Stores.TryDamage(path, kind, World.Chance))
            return;
        World.Sometimes($"fault: store damaged: {kind}");
        World.Note($"member {member.Id}: {kind} is damaged in {path}");
    }

    /// <summary>
    /// Leaves one damaged member to repair itself, if the cluster has a majority without it. The operator puts the
    /// sound files of the others back.
    /// </summary>
    internal void Heal()
    {
        var hasSpareVoter = _run.Active.All(static member => member.KnownVoters >= 3);
        var left = hasSpareVoter ? _run.Active.FirstOrDefault(static member => member.Damage is not null) : null;
        if (left is not null)
            World.Sometimes("a member had to repair itself in a healed cluster");
        foreach (var member in _run.Active.Where(member => member != left))
            member.Stores.Mend();
    }

    internal bool AreAllSound() =>
        _run.Active.All(static member => member is { IsUp: true, Damage: null, Node.Damage: null });

    internal void CheckStart(NodeMember member, KvNode node)
    {
        if (node.Status.History is not (0 or History))
            World.Fail($"DAMAGE-1: member {member.Id} has taken a store of another history");
    }

    /// <summary>No entry of this run needs a stored value, so no unreadable value may end a process.</summary>
    internal void CheckEnd(NodeMember member, string why)
    {
        if (why.Contains(SimulatedDamage.Text, StringComparison.Ordinal) && member.Damage is { IsOfValue: true })
            World.Fail($"DAMAGE-2: an unreadable value has ended member {member.Id}: {why}");
    }
}
