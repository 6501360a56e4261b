using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// The commands of this member's callers that went to the leader of one term, and are not known to be committed. If that leader freezes
/// or dies, they would be lost, and their callers would wait in vain. Owned by the Consensus lane.
/// </summary>
/// <remarks>
/// N-12: a command is proposed again only if it can never be committed. It was forwarded for its term alone (RAFT-21), and all committed
/// entries up to the first of a later term were seen without it.
/// </remarks>
internal sealed class ForwardedProposals(long bytesMax)
{
    private readonly Dictionary<RequestId, (long Number, HeldProposal Proposal)> _open = [];
    private Term _term;
    private long _bytes;
    private long _numbers;

    /// <summary>Above the limit, commands are forwarded without a second chance.</summary>
    public bool HasRoom => _bytes < bytesMax;

    /// <summary>True if commands of an earlier term may have to be proposed again. Later commands must not overtake them.</summary>
    public bool AreInDoubt(Term now) => _open.Count > 0 && _term < now;

    public void Add(in HeldProposal proposal, Term term)
    {
        Check.That(!AreInDoubt(term), "all forwarded commands are of one term");
        _term = term;
        if (_open.TryAdd(proposal.Request, (++_numbers, proposal)))
            _bytes += proposal.Command.Length;
    }

    /// <summary>Call this for all committed entries, in order. Returns the commands that these entries prove to be lost, in their order.</summary>
    public HeldProposal[] OnCommitted(IReadOnlyList<LogEntry> entries)
    {
        for (var i = 0; i < entries.Count && _open.Count > 0; i++)
        {
            var entry = entries[i];
            if (entry.Term > _term)
                return TakeAll();
            if (entry.Kind == LogEntryKind.Command && CommandFields.TryRead(entry.Data.Span, out var command))
                Remove(command.Request);
        }

        return [];
    }

    /// <summary>Forgets commands whose callers have stopped waiting.</summary>
    public void Expire(Instant before)
    {
        foreach (var (request, open) in _open)
        {
            if (open.Proposal.Since < before)
                Remove(request);
        }
    }

    /// <summary>Call this when a snapshot replaces entries that were not seen. The outcome of the commands stays unknown.</summary>
    public void Forget()
    {
        _open.Clear();
        _bytes = 0;
    }

    private void Remove(RequestId request)
    {
        if (_open.Remove(request, out var open))
            _bytes -= open.Proposal.Command.Length;
    }

    private HeldProposal[] TakeAll()
    {
        var (numbers, lost) = (new long[_open.Count], new HeldProposal[_open.Count]);
        var count = 0;
        foreach (var open in _open.Values)
            (numbers[count], lost[count++]) = open;
        Array.Sort(numbers, lost);
        Forget();
        return lost;
    }
}
