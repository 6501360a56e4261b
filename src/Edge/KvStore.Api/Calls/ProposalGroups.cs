using KvStore.Node;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>
/// Passes commands to the node: at once, or in groups while other calls wait for a thread. A group costs about as much as one command in
/// messages to the other members, in their answers and in everybody's syncs. It leaves when it is full, or when the calls that were waiting
/// as it began have had their turn. So no timer is needed, and a member with idle processors delays nothing. Any thread.
/// </summary>
/// <param name="node">Gets the commands.</param>
/// <param name="calls">Gets the refusal if the node is overloaded.</param>
/// <param name="waitingWork">How many work items wait for a thread.</param>
/// <param name="queueLast">Runs a work item after those that wait.</param>
internal sealed class ProposalGroups(IKvNode node, PendingCalls calls, Func<long> waitingWork, Action<IThreadPoolWorkItem> queueLast) : IThreadPoolWorkItem
{
    /// <summary>A single client's call is accompanied by up to three work items of its connection, which bring no further commands.</summary>
    public const int WaitingWorkMin = 4;

    /// <summary>With 64, three members needed a tenth more processor time. With 512, they needed no less (measured).</summary>
    public const int CommandsMax = 256;

    /// <summary>Above this size, writing the bytes costs more than the messages and syncs that a group saves.</summary>
    public const int BytesMax = 256 * 1024;

    private readonly Lock _lock = new();
    private readonly List<Proposal> _group = [];
    private long _bytes;
    private volatile bool _isQueued;

    /// <summary>Uses .NET's thread pool, whose global queue is where Kestrel's requests wait.</summary>
    public ProposalGroups(IKvNode node, PendingCalls calls)
        : this(node, calls, static () => ThreadPool.PendingWorkItemCount, static work => ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false))
    {
    }

    /// <summary>The proposal's call must already be pending.</summary>
    public void Propose(in Proposal proposal)
    {
        if (_isQueued || waitingWork() >= WaitingWorkMin)
            Add(proposal);
        else if (!node.TryPropose(proposal.Id, proposal.Command))
            calls.Fail(proposal.Id, EtcdErrors.TooManyRequests);
    }

    void IThreadPoolWorkItem.Execute()
    {
        Proposal[] group;
        lock (_lock)
            (group, _isQueued) = (Take(), false);
        Send(group);
    }

    private void Add(in Proposal proposal)
    {
        Proposal[] full;
        bool wasQueued;
        lock (_lock)
        {
            _group.Add(proposal);
            _bytes += proposal.Command.Length;
            full = _group.Count >= CommandsMax || _bytes >= BytesMax ? Take() : [];
            (wasQueued, _isQueued) = (_isQueued, true);
        }

        if (!wasQueued)
            queueLast(this);
        Send(full);
    }

    private Proposal[] Take()
    {
        Proposal[] group = [.. _group];
        _group.Clear();
        _bytes = 0;
        return group;
    }

    // Never within the lock, because this thread may run the node's lanes.
    private void Send(Proposal[] group)
    {
        if (group.Length == 0 || node.TryPropose(group))
            return;
        foreach (var proposal in group)
            calls.Fail(proposal.Id, EtcdErrors.TooManyRequests);
    }
}
