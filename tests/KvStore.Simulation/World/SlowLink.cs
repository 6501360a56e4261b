namespace KvStore.Simulation;

/// <summary>
/// A rate-limited link that carries entries and snapshots to one member. Frames wait in a bounded FIFO queue.
/// </summary>
internal sealed class SlowLink(SimulatedWorld world, long bytesPerSecond)
{
    /// <summary>
    /// As in the transport, a frame is refused if the queue is full, but an empty queue takes any frame.
    /// </summary>
    private const int QueueBytesMax = 8 << 20;

    private readonly Queue<(int Bytes, Action Arrive)> _waiting = new();
    private long _waitingBytes;

    public bool TryCarry(int bytes, Action arrive)
    {
        if (_waiting.Count > 0 && _waitingBytes + bytes > QueueBytesMax)
            return false;
        _waiting.Enqueue((bytes, arrive));
        _waitingBytes += bytes;
        if (_waiting.Count == 1)
            CarryNext();
        return true;
    }

    /// <summary>Delivers all queued frames at once. The link must not be used afterwards.</summary>
    public void End()
    {
        while (_waiting.TryDequeue(out var frame))
            frame.Arrive();
    }

    private void CarryNext() => world.After(TimeSpan.FromSeconds((double)_waiting.Peek().Bytes / bytesPerSecond), () =>
        {
            if (!_waiting.TryDequeue(out var frame))
                return;
            _waitingBytes -= frame.Bytes;
            if (_waiting.Count > 0)
                CarryNext();
            frame.Arrive();
        });
}
