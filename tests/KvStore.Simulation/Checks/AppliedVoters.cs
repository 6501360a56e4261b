using KvStore.Node;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Tracks, for each log entry, who the voters were when any member first applied the entry. A majority of their disks
/// must hold it. The member list of a member that restarts or catches up cannot be used: that member applies many
/// entries at once, and updates its list only afterwards.
/// </summary>
public sealed class AppliedVoters
{
    private readonly List<(LogIndex First, LogIndex Last, IReadOnlyList<MemberId> Voters)> _runs = [];
    private IReadOnlyCollection<Member> _latest = [];
    private LogIndex _latestAt;

    /// <summary>Records the newest member list. Accepts the status of any member, at any time.</summary>
    public void Learn(NodeStatus status)
    {
        if (status.AppliedIndex >= _latestAt)
        {
            _latestAt = status.AppliedIndex;
            _latest = status.Members;
        }
    }

    /// <summary>
    /// True for a leader that has not applied the latest membership change. As in etcd, that leader commits with a
    /// majority of the old voters, which overlaps every majority of the new voters.
    /// </summary>
    public bool LeadsEarlierVoters(NodeStatus status) =>
        status.IsLeader && !VotersOf(status.Members).SequenceEqual(VotersOf(_latest));

    /// <summary>Returns the voters for an applied entry, or an empty list if the checker cannot know them.</summary>
    /// <param name="index">The entry's index.</param>
    /// <param name="isSettled">False while the membership changes: then the voters depend on the index.</param>
    public IReadOnlyList<MemberId> Of(LogIndex index, bool isSettled)
    {
        if (_runs.Count == 0 || index > _runs[^1].Last)
            Extend(index, isSettled ? [.. VotersOf(_latest)] : []);
        foreach (var (first, last, voters) in _runs)
        {
            if (index >= first && index <= last)
                return voters;
        }

        return [];
    }

    private static IEnumerable<MemberId> VotersOf(IEnumerable<Member> members) =>
        members.Where(static member => !member.IsLearner).Select(static member => member.Id);

    private void Extend(LogIndex index, IReadOnlyList<MemberId> voters)
    {
        if (_runs.Count > 0 && _runs[^1].Voters.SequenceEqual(voters))
            _runs[^1] = _runs[^1] with { Last = index };
        else
            _runs.Add((index, index, voters));
    }
}
