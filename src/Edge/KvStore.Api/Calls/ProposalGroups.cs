using KvStore.Node;

namespace KvStore.Api;

/// <summary>
/// Passes commands to the node: at once, or in groups while the thread pool has a backlog. A group costs about as many
/// peer messages and syncs as one command. A group is sent when it is full, or when the pool has run the work items
/// that were waiting when the group was opened. So no timer is needed, and a member with idle processors delays
/// nothing. Thread-safe.
/// </summary>
/// <remarks>
/// Commands keep their order: for example, a client that abandons a lock must not delete its key before it is written.
/// So one thread at a time sends the closed groups, and no command is sent alone while another is unsent.
/// </remarks>
/// <param name="node">Gets the commands.</param>
/// <param name="calls">Gets the refusal if the node is overloaded.</param>
/// <param name="waitingWork">How many work items wait for a thread.</param>
/// <param name="queueLast">Queues a work item behind the waiting ones.</param>
internal sealed class ProposalGroups(
    IKvNode node,
    PendingCalls calls,
    Func<long> waitingWork,
    Action<IThreadPoolWorkItem> queueLast
) : IThreadPoolWorkItem
{
    /// <summary>
    /// Commands are grouped once this many work items wait in the thread pool. The value is an estimate: if fewer items
    /// wait, they probably belong to the current call's own connection, and will not propose further commands.
    /// </summary>
    public const int WaitingWorkMin = 4;

    /// <summary>
    /// An open group is sent at this many commands. Measured with three members: a limit of 64 cost a tenth more CPU
    /// time, and limits above this one gained nothing.
    /// </summary>
    public const int CommandsMax = 128;

    /// <summary>
    /// Bytes per group. An estimate: above this, writing costs more than the saved messages and syncs.
    /// </summary>
    public const int BytesMax = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly List<Proposal> _open = [];

    // Closed groups; the first is being sent.
    private readonly Queue<Proposal[]> _closed = new();
    private long _openBytes;
    private bool _isQueued;
    private volatile bool _hasUnsent;

    /// <summary>Uses .NET's thread pool, whose global queue is where Kestrel's requests wait.</summary>
    public ProposalGroups(IKvNode node, PendingCalls calls, Func<long> waitingWork)
        : this(node, calls, waitingWork, static work => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false))
    { }

    /// <summary>The proposal's request must already be in <see cref="PendingCalls"/>.</summary>
    public void Propose(in Proposal proposal)
    {
        if (_hasUnsent || waitingWork() >= WaitingWorkMin)
            Add(proposal);
        else if (!node.TryPropose(proposal.Id, proposal.Command))
            calls.Fail(proposal.Id, Overload.Inbox.Error);
    }

    /// <summary>Sends commands that have waited together, without a further wait.</summary>
    public void ProposeGroup(List<Proposal> proposals)
    {
        if (proposals.Count == 0)
            return;
        Proposal[]? toSend;
        lock (_lock)
        {
            _open.AddRange(proposals);
            _hasUnsent = true;
            toSend = Close();
        }
        SendFrom(toSend);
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
    /// Closes the open group. Returns it if the caller must send it; null if the thread that sends an earlier group
    /// will.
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

    // Call this outside the lock, because proposing may run the Consensus thread's work on the calling thread.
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
            // The member survives a full heap, so later groups must still be sent. This group's calls time out with an
            // unknown outcome.
        }
    }
}
