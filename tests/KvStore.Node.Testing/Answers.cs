using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Node.Testing;

/// <summary>
/// Collects one member's replies by request ID. As in the real server, only the first reply to a request counts.
/// </summary>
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

    /// <summary>The calls that the node has exempted from the request timeout, such as physical compactions.</summary>
    public HashSet<RequestId> Prolonged { get; } = [];

    public void Prolong(RequestId request) => Prolonged.Add(request);

    public bool TryGet(RequestId request, out Reply reply) => _answers.TryGetValue(request, out reply);
}
