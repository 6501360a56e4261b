using KvStore.Node;

namespace KvStore.Api;

/// <summary>
/// Passes commands to the node: at once, or in groups while other calls wait for a thread. A group costs about as much
/// as one command in messages to the other members, in their answers and in everybody's syncs. It leaves when it is
/// full, or when the calls that were waiting as it began have had their turn. So no timer is needed, and a member with
/// idle processors delays nothing. Any thread.
/// </summary>
/// <remarks>
/// No command overtakes one that was proposed before it. For example, a client that gives up a lock must not remove its
/// key before it is written. So one thread at a time sends the closed groups, and no command goes alone while another
/// one is unsent.
/// </remarks>
/// <param name="node">Gets the commands.</param>
/// <param name="calls">Gets the refusal if the node is overloaded.</param>
/// <param name="waitingWork">How many work items wait for a thread.</param>
/// <param name="queueLast">Runs a work item after those that wait.</param>
internal sealed class ProposalGroups(
    IKvNode node,
    PendingCalls calls,
    Func<long> waitingWork,
    Action<IThreadPoolWorkItem> queueLast
) : IThreadPoolWorkItem
{
    /// <summary>
    /// An estimate: fewer work items are probably those of the call's own connection, which bring no further commands.
    /// </summary>
    public const int WaitingWorkMin = 4;

    /// <summary>
    /// With 64, three members needed a tenth more processor time. Larger groups gained nothing (measured).
    /// </summary>
    public const int CommandsMax = 128;

    /// <summary>
    /// An estimate: above this size, writing the bytes costs more than the messages and syncs that a group saves.
    /// </summary>
    public const int BytesMax = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly List<Proposal> _open = [];

    // The first one is being sent.
    private readonly Queue<Proposal[]> _closed = new();
    private long _openBytes;
    private bool _isQueued;
    private volatile bool _hasUnsent;

    /// <summary>Uses .NET's thread pool, whose global queue is where Kestrel's requests wait.</summary>
    public ProposalGroups(IKvNode node, PendingCalls calls)
        : this(
            node,
            calls,
            static () => ThreadPool.PendingWorkItemCount,
            static work => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false)
        ) { }

    /// <summary>The proposal's call must already be pending.</summary>
    public void Propose(in Proposal proposal)
    {
        if (_hasUnsent || waitingWork() >= WaitingWorkMin)
            Add(proposal);
        else if (!node.TryPropose(proposal.Id, proposal.Command))
            calls.Fail(proposal.Id, Overload.Inbox.Error);
    }

    void IThreadPoolWorkItem.Execute()
    {
        Proposal[]? toSend;
        lock (_lock)
        {
            toSend = _open.Count > 0 ? Close() : null;
            _isQueued = false;
        }
        SendFrom(toSend);
    }

    private void Add(in Proposal proposal)
    {
        Proposal[]? toSend;
        bool wasQueued;
        lock (_lock)
        {
            _open.Add(proposal);
            _openBytes += proposal.Command.Length;
            toSend = _open.Count >= CommandsMax || _openBytes >= BytesMax ? Close() : null;
            wasQueued = _isQueued;
            _isQueued = true;
            _hasUnsent = true;
        }

        if (!wasQueued)
            queueLast(this);
        SendFrom(toSend);
    }

    /// <summary>
    /// Returns the group if the caller must send it, and null if the thread that sends an earlier one will.
    /// </summary>
    private Proposal[]? Close()
    {
        _closed.Enqueue([.. _open]);
        _open.Clear();
        _openBytes = 0;
        return _closed.Count == 1 ? _closed.Peek() : null;
    }

    private void SendFrom(Proposal[]? group)
    {
        while (group is not null)
        {
            Send(group);
            lock (_lock)
            {
                _closed.Dequeue();
                _hasUnsent = _closed.TryPeek(out group) || _open.Count > 0;
            }
        }
    }

    // Not within the lock, because this thread may run the Consensus lane.
    private void Send(Proposal[] group)
    {
        try
        {
            if (node.TryPropose(group))
                return;
            foreach (var proposal in group)
                calls.Fail(proposal.Id, Overload.Inbox.Error);
        }
        catch (OutOfMemoryException)
        {
            // A member survives a full heap, so later groups must leave. These calls end at their time limit, with an
            // unknown outcome.
        }
    }
}
