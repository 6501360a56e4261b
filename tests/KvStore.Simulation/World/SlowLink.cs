namespace KvStore.Simulation;

/// <summary>
/// The way to one member for entries and snapshots, while it has a limited speed. Frames take their turns, and wait in
/// a limited queue.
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

    /// <summary>All that waits passes at once. The link is not used afterwards.</summary>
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
