using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Archives;

namespace KvStore.Archive;

/// <summary>
/// Asks the other members once whether an empty directory has had the cluster's archive. A member that has never seen
/// the archive, such as a newly added one, cannot tell a missing mount from a new archive by itself. It never blocks.
/// The archive writer's thread only.
/// </summary>
internal sealed class MountInquiry(ArchivePlatform platform, ArchiveOptions options, ulong history)
{
    private List<PeerQuestion>? _questions;
    private Instant _deadline;

    /// <summary>
    /// True if another member knows of an archive in the directory. Null while answers are awaited, which takes at most
    /// <see cref="ArchiveOptions.CheckInterval"/>. A member that is down knows of none.
    /// </summary>
    public bool? Poll(NodeStatus status)
    {
        _questions ??= AskOthers(status);
        if (_questions.Exists(static asked => asked.Answer is { WasArchived: true }))
            return true;
        var isAwaited = _questions.Exists(static asked => asked.Answer is null);
        return isAwaited && platform.Node.Now < _deadline ? null : false;
    }

    private List<PeerQuestion> AskOthers(NodeStatus status)
    {
        _deadline = platform.Node.Now + options.CheckInterval;
        var others = new List<MemberId>();
        foreach (var member in status.Members)
            others.Add(member.Id);
        // A member that is still catching up may not list the leader yet.
        if (status.HasLeader && !others.Contains(status.Leader))
            others.Add(status.Leader);
        others.Remove(status.Self);
        var place = new ArchivePlace { History = history, UrlHash = options.UrlHash };
        var question = new ChangesQuestion { EmptyPlace = place };
        var questions = others.ConvertAll(id => new PeerQuestion(id, question));
        questions.ForEach(platform.Ask);
        return questions;
    }
}
