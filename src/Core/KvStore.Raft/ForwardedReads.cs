using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// Batches a follower's reads into ReadIndex requests to the leader. An answer also serves all earlier requests,
/// because its index was taken later.
/// </summary>
internal sealed class ForwardedReads(RaftOptions options, ulong epoch)
{
    private readonly Queue<Request> _sent = new();
    private List<ulong> _waiting = [];
    private ulong _lastSequence;
    private int _ticksSinceSent;

    public int Count { get; private set; }

    public bool TryAdd(ulong context)
    {
        if (Count >= options.PendingReadsMax)
            return false;
        _waiting.Add(context);
        Count++;
        return true;
    }

    /// <summary>Starts the next ReadIndex request, if reads arrived since the last request.</summary>
    public bool TryAsk(out ReadToken token)
    {
        token = default;
        if (_waiting.Count == 0)
            return false;
        _sent.Enqueue(new Request(++_lastSequence, _waiting));
        _waiting = [];
        _ticksSinceSent = 0;
        token = new ReadToken(epoch, _lastSequence);
        return true;
    }

    /// <summary>
    /// True if the latest ReadIndex request must be resent, because it or its answer may be lost. It covers all earlier
    /// requests (R5).
    /// </summary>
    public bool TryRetry(out ReadToken token)
    {
        token = new ReadToken(epoch, _lastSequence);
        if (_sent.Count == 0 || ++_ticksSinceSent < options.ReadRetryTicks)
            return false;
        _ticksSinceSent = 0;
        return true;
    }

    public void Answered(ReadToken token, LogIndex index, List<ReadState> answers)
    {
        // Ignore answers to requests from before this member's restart (another epoch): sequence numbers started anew.
        if (token.Epoch != epoch || token.Sequence > _lastSequence)
            return;
        while (_sent.TryPeek(out var request) && request.Sequence <= token.Sequence)
        {
            _sent.Dequeue();
            Count -= request.Contexts.Count;
            foreach (var context in request.Contexts)
                answers.Add(new ReadState(context, index));
        }
    }

    public void Abandon(List<ulong> refused)
    {
        foreach (var request in _sent)
            refused.AddRange(request.Contexts);
        refused.AddRange(_waiting);
        _sent.Clear();
        _waiting.Clear();
        Count = 0;
    }

    private readonly record struct Request(ulong Sequence, List<ulong> Contexts);
}
