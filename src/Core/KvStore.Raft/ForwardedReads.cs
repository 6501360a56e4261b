using KvStore.Primitives;

namespace KvStore.Raft;

/// <summary>
/// The reads of a follower. Reads that arrive together are sent to the leader as one question. An answer also answers
/// all earlier questions, because its index was taken later.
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

    /// <summary>Returns the next question to send, if reads arrived since the last one.</summary>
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
    /// A question or its answer may be lost. Then the latest question is sent again and covers all earlier ones (R5).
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
        // Another epoch means that the question was asked before this member restarted, when its numbers started anew.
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
