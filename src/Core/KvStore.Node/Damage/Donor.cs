using System.Collections.Immutable;
using System.Linq;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>Answers the peers that ask a running member for its store. That needs no leader. Any thread.</summary>
public sealed class Donor(KvNode node)
{
    private ImmutableHashSet<MemberId> _askers = [];

    /// <summary>Begins to send the store, or returns why not.</summary>
    public string? TrySend(MemberId asker)
    {
        ImmutableInterlocked.Update(ref _askers, askers => askers.Add(asker));
        var status = node.Status;
        if (RepairRules.RefusalToGive(FactsOf(status, asker)) is { } refusal)
            return refusal;
        return node.TryAsk(RequestId.None, new NodeRequest.SendStore(asker, status.Term)) ? null : "it is too busy";
    }

    private OwnStoreFacts FactsOf(NodeStatus status, MemberId asker)
    {
        var voters = status
            .Members.Where(static member => !member.IsLearner)
            .Select(static member => member.Id)
            .ToList();
        var agreements = node.Agreements;
        var others = voters.Where(voter => voter != status.Self);
        return new OwnStoreFacts
        {
            IsFenced = node.IsHalted,
            IsDamaged = node.Damage is not null,
            IsSuspected =
                node.IsOutvoted || status.Suspension is { HasOtherData: true } || node.Applied.IsSuspected(status.Self),
            IsVoter = voters.Contains(status.Self),
            HasAskerAgreed = agreements.With(asker) == Agreement.Agrees,
            OtherVoters = [.. others.Select(voter => (agreements.With(voter), _askers.Contains(voter)))],
        };
    }
}
