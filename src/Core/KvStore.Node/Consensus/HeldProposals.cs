using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// A command that could not be proposed yet. Without a request id, it came from a peer, where its caller waits.
/// </summary>
internal readonly record struct HeldProposal(RequestId Request, ReadOnlyMemory<byte> Command, Instant Since)
{
    /// <summary>The peer that has forwarded the command, or none.</summary>
    public MemberId From { get; init; }

    /// <summary>If set, only the leader of this term may append the command (RAFT-21).</summary>
    public Term OnlyIn { get; init; }
}

/// <summary>
/// Proposals that wait for a leader, in the order of their arrival. In etcd, too, callers wait until the request
/// timeout.
/// </summary>
internal sealed class HeldProposals(int countMax, long bytesMax)
{
    private readonly Queue<HeldProposal> _held = new();
    private long _bytes;

    public int Count => _held.Count;

    public bool TryHold(in HeldProposal proposal)
    {
        // One proposal is always accepted, whatever its size. Otherwise a large one would fail whenever there is no
        // leader.
        if (_held.Count >= countMax || (_held.Count > 0 && _bytes + proposal.Command.Length > bytesMax))
            return false;
        _held.Enqueue(proposal);
        _bytes += proposal.Command.Length;
        return true;
    }

    /// <summary>
    /// Adds commands that are older than all others. They were admitted before, so the limits do not apply.
    /// </summary>
    public void HoldFirst(HeldProposal[] proposals)
    {
        HeldProposal[] later = [.. _held];
        _held.Clear();
        foreach (var proposal in proposals)
        {
            _held.Enqueue(proposal);
            _bytes += proposal.Command.Length;
        }

        foreach (var proposal in later)
            _held.Enqueue(proposal);
    }

    public bool TryPeek(out HeldProposal proposal) => _held.TryPeek(out proposal);

    public HeldProposal Take()
    {
        var proposal = _held.Dequeue();
        _bytes -= proposal.Command.Length;
        return proposal;
    }
}
