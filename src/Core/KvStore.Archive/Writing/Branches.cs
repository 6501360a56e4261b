using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Commands;

namespace KvStore.Archive;

/// <summary>Leaves a history to a copy of the cluster that has written to it. The writer's thread only.</summary>
/// <remarks>
/// AR-7: if the archive ends with a change of a copy, nothing more is written to that history. The leader proposes a
///   new ID, so that all members go on in the same new folder, each with a new writer. A follower that has missed it
///   asks for it.
/// </remarks>
internal sealed class Branches(ArchivePlatform platform, ChangeFeed feed, ulong history)
{
    private ulong _id;

    /// <summary>The end of the log when the leader last changed.</summary>
    private LogIndex _inherited;
    private Instant _questionDue = new(long.MinValue);

    public void OnNewLeader(NodeStatus status) => _inherited = status.LastIndex;

    /// <param name="status">The member's. Only a leader proposes.</param>
    /// <param name="indexMax">Unless it is zero, the proposal counts only as an entry up to this one.</param>
    public void Propose(NodeStatus status, LogIndex indexMax)
    {
        if (!LeadsThisHistory(status))
            return;
        if (_id == 0)
            _id = platform.Random() | 1;
        Propose(_id, indexMax);
    }

    /// <summary>
    /// A follower with an older release has ignored the branch. Repeating the ID changes nothing for the other members.
    /// </summary>
    public void Share(NodeStatus status, bool differs)
    {
        if (
            feed.Histories.TakeBranchQuestion()
            && LeadsThisHistory(status)
            && history != feed.ClusterHistory
            && !differs
        )
            Propose(history, LogIndex.Zero);
        if (!differs || status.IsLeader || platform.Node.Now < _questionDue)
            return;
        _questionDue = platform.Node.Now + feed.Options.CheckInterval;
        Propose(id: 0, LogIndex.Zero);
    }

    /// <summary>An entry that is not applied yet may have begun a branch already.</summary>
    private bool LeadsThisHistory(NodeStatus status) =>
        status.IsLeader && feed.Head.Applied >= _inherited && feed.History == history;

    private void Propose(ulong id, LogIndex indexMax)
    {
        var branch = new ArchiveBranch
        {
            ClusterHistory = feed.ClusterHistory,
            History = id,
            IndexMax = indexMax.Value,
        };
        platform.Node.TryPropose(
            RequestId.None,
            new Command { MemberAttributes = new MemberAttributes { ArchiveBranch = branch } }.ToByteArray()
        );
    }
}
