using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The messages from one lane to another. If the other lane is full, a message waits here and is sent first at the next
/// <see cref="Flush"/>. So a full inbox delays messages but never loses or reorders them. The limits of the sending
/// lane also limit the number of waiting messages. Owned by the sending lane.
/// </summary>
internal sealed class Outbox<TMessage>
{
    private readonly Queue<TMessage> _waiting = new();
    private ILane<TMessage>? _lane;

    public int Waiting => _waiting.Count;

    /// <summary>
    /// Sets the target. Call this once, before the lanes start. Lanes that send to each other cannot get their targets
    /// in their constructors.
    /// </summary>
    public void Attach(ILane<TMessage> lane) => _lane = lane;

    public void Post(TMessage message)
    {
        Check.That(_lane is not null, "a lane is attached before it is posted to");
        if (_waiting.Count > 0 || !_lane.TryPost(message))
            _waiting.Enqueue(message);
    }

    /// <summary>
    /// Sends the message, or drops it and returns false if the other lane is full or earlier messages still wait.
    /// </summary>
    public bool TryPost(TMessage message) => _waiting.Count == 0 && _lane!.TryPost(message);

    /// <summary>Sends the waiting messages until the other lane is full again.</summary>
    public void Flush()
    {
        while (_waiting.TryPeek(out var message) && _lane!.TryPost(message))
            _waiting.Dequeue();
    }
}

internal sealed class ConsensusOutboxes
{
    public Outbox<LogMessage> Log { get; } = new();

    public Outbox<ApplyMessage> Apply { get; } = new();

    public Outbox<BackgroundMessage> Background { get; } = new();

    public void Flush()
    {
        Log.Flush();
        Apply.Flush();
        Background.Flush();
    }
}

internal sealed class ApplyOutboxes
{
    public Outbox<ConsensusMessage> Consensus { get; } = new();

    public Outbox<BackgroundMessage> Background { get; } = new();

    public Outbox<WatchMessage> Watch { get; } = new();

    public void Flush()
    {
        Consensus.Flush();
        Background.Flush();
        Watch.Flush();
    }
}

internal sealed class BackgroundOutboxes
{
    public Outbox<ConsensusMessage> Consensus { get; } = new();

    public Outbox<ApplyMessage> Apply { get; } = new();

    public Outbox<LogMessage> Log { get; } = new();
}
