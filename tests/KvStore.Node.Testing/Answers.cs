using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node.Testing;

/// <summary>The replies to one member's callers; the first answer counts, as in PendingCalls.</summary>
public sealed class Answers : IReplies<Reply>
{
    private readonly Dictionary<RequestId, Reply> _answers = [];

    /// <summary>Runs a caller's code on the thread that delivers the reply.</summary>
    public Action<RequestId>? Completed { get; set; }

    public void Complete(RequestId request, in Reply reply)
    {
        if (_answers.TryAdd(request, reply))
            Completed?.Invoke(request);
    }

    /// <summary>Calls whose time limit was lifted.</summary>
    public HashSet<RequestId> Prolonged { get; } = [];

    public void Prolong(RequestId request) => Prolonged.Add(request);

    public bool TryGet(RequestId request, out Reply reply) => _answers.TryGetValue(request, out reply);
}
