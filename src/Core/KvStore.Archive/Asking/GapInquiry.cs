using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Archives;
using Kind = KvStore.Protocol.Archives.ChangesAnswer.Types.Kind;

namespace KvStore.Archive;

/// <summary>
/// Asks the other members for the changes that follow the archive's end, when this member's queue lacks them. It never
/// blocks. The archive writer's thread only.
/// </summary>
/// <remarks>
/// AR-9: a member leaves a gap only if each other member has said that it lacks the next change, or has left that open
///   for <see cref="ArchiveOptions.GapTimeout"/>. That time counts only while this member asks and has a leader, so a
///   member that is cut off from its cluster leaves no gap.
/// </remarks>
internal sealed class GapInquiry(ArchivePlatform platform, ArchiveOptions options)
{
    private readonly List<AskedMember> _asked = [];
    private ChangePoint? _archived;
    private Instant _polled;

    /// <summary>
    /// The member that sent the last changes. It is asked alone at first, so that a backlog crosses the network once.
    /// </summary>
    private MemberId _source;

    /// <summary>The members that may have the next change, as of the last <see cref="Poll"/>.</summary>
    public List<MemberId> Awaited { get; } = [];

    /// <summary>
    /// Collects answers and sends the questions that are due. Returns changes that follow the segment
    /// <paramref name="archived"/>, if a member has sent them. Otherwise a gap is allowed if <see cref="Awaited"/> is
    /// empty.
    /// </summary>
    public ChangesAnswer? Poll(NodeStatus status, FrameHeader archived, LogIndex lastChange)
    {
        var now = platform.Node.Now;
        if (archived.End != _archived)
        {
            _archived = archived.End;
            _asked.Clear();
        }

        FollowMembers(status);
        // A long pause between two polls does not count, because nobody was asked in it.
        var elapsed = now - _polled < options.RetryInterval ? now - _polled : options.RetryInterval;
        _polled = now;
        if (TakeAnswers(archived) is { } changes)
            return changes;
        var question = new ChangesQuestion
        {
            Archived = SegmentPoints.EndOf(archived),
            LastIndex = lastChange.Value,
            ChangeBytesMax = options.RingBytes,
        };
        var source = _asked.Find(member => member.Id == _source);
        Awaited.Clear();
        foreach (var member in _asked)
        {
            if (source is null || source == member)
            {
                member.Waited = status.HasLeader ? member.Waited + elapsed : TimeSpan.Zero;
                AskIfDue(member, question, now);
            }

            if (!member.Lacks && member.Waited < options.GapTimeout)
                Awaited.Add(member.Id);
        }

        return null;
    }

    /// <summary>
    /// Call this after the archive store has failed. A member that must upload the next change itself could not
    /// do so either, and needs time again.
    /// </summary>
    public void OnStoreFailed()
    {
        foreach (var member in _asked)
            member.Waited = member.Waited < options.GapTimeout / 2 ? member.Waited : options.GapTimeout / 2;
    }

    private void FollowMembers(NodeStatus status)
    {
        var others = new List<MemberId>();
        foreach (var member in status.Members)
        {
            if (member.Id != status.Self)
                others.Add(member.Id);
        }

        _asked.RemoveAll(member => !others.Contains(member.Id));
        foreach (var id in others)
        {
            if (!_asked.Exists(member => member.Id == id))
                _asked.Add(new AskedMember(id));
        }
    }

    private ChangesAnswer? TakeAnswers(FrameHeader archived)
    {
        foreach (var member in _asked)
        {
            if (member.Call?.Answer is not { } answer)
                continue;
            member.Call = null;
            if (Continues(answer, archived))
            {
                _source = member.Id;
                // Forget all answers. If the upload of these changes is given up, each member is then asked again.
                _asked.Clear();
                return answer;
            }

            if (member.Id == _source)
                _source = MemberId.None;
            if (answer.Kind != Kind.Unknown)
                member.Lacks = answer.Kind is Kind.Lacking or Kind.Distrusted;
        }

        return null;
    }

    private static bool Continues(ChangesAnswer answer, FrameHeader archived) =>
        answer is { Kind: Kind.Changes, Body.IsEmpty: false, End: { } end }
        && end.Index > archived.End.Index.Value
        && end.Revision >= archived.End.Revision.Value
        && end.Micros >= ArchiveTimes.ToMicros(archived.Time);

    private void AskIfDue(AskedMember member, ChangesQuestion question, Instant now)
    {
        if (member.Call is not null || now < member.Due)
            return;
        member.Due = now + options.RetryInterval;
        member.Call = new PeerQuestion(member.Id, question);
        platform.Ask(member.Call);
    }

    private sealed class AskedMember(MemberId id)
    {
        public MemberId Id => id;

        public PeerQuestion? Call { get; set; }

        public Instant Due { get; set; } = new(long.MinValue);

        public bool Lacks { get; set; }

        public TimeSpan Waited { get; set; }
    }
}
