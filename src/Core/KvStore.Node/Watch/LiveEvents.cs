namespace KvStore.Node;

/// <summary>The memory of live events that wait for clients. A run counts once, until the last stream that got it has sent it.</summary>
internal sealed class LiveEvents
{
    public long Bytes { get; private set; }

    public void Hold(HeldRun run) => Bytes += run.Holders++ == 0 ? run.Bytes : 0;

    public void Release(HeldRun run) => Bytes -= --run.Holders == 0 ? run.Bytes : 0;
}

/// <summary>The size of an <see cref="EventRun"/>, and how often streams hold it.</summary>
internal sealed class HeldRun(long bytes)
{
    /// <summary>The head of an event's array and its place in the run; also about the run itself.</summary>
    public const long EventBytes = 96;

    public long Bytes => bytes;

    public int Holders { get; set; }
}
