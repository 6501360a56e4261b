using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// Adds machines to clusters as the manual says: remove a lost member at that address, add a learner, and start it with
/// an empty data directory. Each step is repeated until it has worked. Additions wait until the cluster has chosen its
/// random history ID, because only that ID tells apart clusters that were started with the same flags.
/// </summary>
internal sealed class MemberAdditions(ProcedureRun run)
{
    private static readonly TimeSpan _retryInterval = TimeSpan.FromMilliseconds(200);

    private readonly List<Addition> _open = [];

    /// <summary>True if no cluster with a majority waits for an addition or a promotion.</summary>
    public bool IsDone =>
        run.Clusters.All(cluster => !cluster.HasMajority || cluster.AwaitedForHistory is not null || IsDoneIn(cluster));

    public static AddedRole RoleOf(InstalledMember member) =>
        member.Status switch
        {
            { IsReadReplica: true } => AddedRole.Replica,
            { IsVoter: true } => AddedRole.Voter,
            _ => AddedRole.Learner,
        };

    public void Add(TrueCluster cluster, Machine machine, AddedRole role)
    {
        if (_open.Exists(open => open.Cluster == cluster && open.Machine == machine))
            return;
        var id = MemberIdentity.OfAdded(machine.PeerUrls, run.World.Chance.NextUInt64());
        var addition = new Addition(cluster, machine, id, role);
        _open.Add(addition);
        StepLater(addition);
    }

    private bool IsDoneIn(TrueCluster cluster) =>
        !_open.Exists(open => open.Cluster == cluster)
        && !cluster.Listed.Any(listed =>
            listed is { IsLearner: true, AutoPromote: true } && cluster.Remaining.Any(member => member.Id == listed.Id)
        );

    private void StepLater(Addition addition) => run.World.After(_retryInterval, () =>
        {
            if (addition.Cluster.Leader is { Gate.History: > 0 } leader && TryFinish(addition, leader))
                _open.Remove(addition);
            else
                StepLater(addition);
        });

    private bool TryFinish(Addition addition, InstalledMember leader)
    {
        var (cluster, machine, id, role) = addition;
        var status = leader.Status!;
        if (status.RemovedMembers.Contains(id))
            return true;
        var atAddress = status.Members.FirstOrDefault(listed => machine.IsAt(listed.PeerUrls));
        if (atAddress?.Id == id)
        {
            run.World.Sometimes($"procedure: a member is added as {role}");
            var plan = BootstrapPlan.Join(status.Cluster, id, status.Members);
            var data = machine.RefusedEmptyDirectory ?? DataDirectory.Empty(run.World.Chance, run.Options);
            machine.RefusedEmptyDirectory = null;
            new InstalledMember(run, cluster, machine, data, plan) { MustNotVote = role == AddedRole.Replica }.Start();
            return true;
        }

        var request = atAddress is not null
            ? new MembershipRequest { Kind = MembershipRequestKind.Remove, Member = atAddress.Id }
            : new MembershipRequest
            {
                Kind = MembershipRequestKind.AddLearner,
                Member = id,
                PeerUrls = machine.PeerUrls,
                AutoPromote = role == AddedRole.Voter,
                IsReadReplica = role == AddedRole.Replica,
            };
        leader.Ask(request, reply => run.World.Note($"{request.Kind} {request.Member} answered: {reply.Error}"));
        return false;
    }

    private sealed record Addition(TrueCluster Cluster, Machine Machine, MemberId Id, AddedRole Role);
}

internal enum AddedRole
{
    Voter,
    Learner,
    Replica,
}
