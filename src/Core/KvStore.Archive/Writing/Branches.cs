using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Commands;

namespace KvStore.Archive;

/// <summary>
/// If a clone of this cluster has written into our archive folder, moves this cluster to a new folder (a branch). The
/// writer's thread only.
/// </summary>
/// <remarks>
/// AR-7: if the archive ends with a clone's change, nothing more is written to that history. The leader proposes a new
///   ID, so that all members go on in the same new folder, each with a new writer. A follower that has missed the ID
///   asks for it.
/// </remarks>
internal sealed class Branches(ArchivePlatform platform, ChangeFeed feed, ulong history)
{
    private ulong _id;

    /// <summary>The last log index when the leader last changed.</summary>
    private LogIndex _inherited;
    private Instant _questionDue = new(long.MinValue);

    public void OnNewLeader(NodeStatus status) => _inherited = status.LastIndex;

    /// <summary>
    /// If this member leads, proposes moving the archive to a new folder. A non-zero <paramref name="indexMax"/> voids
    /// the proposal if it gets a higher log index.
    /// </summary>
    public void Propose(NodeStatus status, LogIndex indexMax)
    {
        if (!LeadsThisHistory(status))
            return;
        if (_id == 0)
            _id = platform.Random() | 1;
        Propose(_id, indexMax);
    }

    /// <summary>
    /// Spreads the ID of the new archive folder. A follower whose store lacks the ID asks for it. The leader answers
    /// by proposing the ID again, which changes nothing for other members.
    /// </summary>
    public void Share(NodeStatus status, bool differs)
    {
        var isAsked = feed.Histories.TakeBranchQuestion();
        if (isAsked && LeadsThisHistory(status) && history != feed.ClusterHistory && !differs)
            Propose(history, LogIndex.Zero);
        if (!differs || status.IsLeader || platform.Node.Now < _questionDue)
            return;
        _questionDue = platform.Node.Now + feed.Options.CheckInterval;
        Propose(id: 0, LogIndex.Zero);
    }

    /// <summary>
    /// True if this member leads and still uses this archive folder. It must have applied all entries of earlier
    /// leaders, because one of them may have moved the archive to a new folder.
    /// </summary>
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
