namespace KvStore.Node;

/// <summary>
/// The memory of events that wait for clients. A run counts once, until the last stream that got a part of it has sent
/// that.
/// </summary>
internal sealed class HeldEvents
{
    /// <summary>Events that came from the Apply lane.</summary>
    public long LiveBytes { get; private set; }

    /// <summary>Events that were read from the store.</summary>
    public long PastBytes { get; private set; }

    public void Hold(HeldRun run)
    {
        if (run.Holders == 0)
            Add(run, run.Bytes);
        run.Holders++;
    }

    public void Release(HeldRun run)
    {
        run.Holders--;
        if (run.Holders == 0)
            Add(run, -run.Bytes);
    }

    private void Add(HeldRun run, long bytes)
    {
        if (run.IsLive)
            LiveBytes += bytes;
        else
            PastBytes += bytes;
    }
}

/// <summary>The size of an <see cref="EventRun"/>, and how often streams hold it.</summary>
internal sealed class HeldRun(long bytes, bool isLive)
{
    /// <summary>The head of an event's array and its place in the run; also about the run itself.</summary>
    public const long EventBytes = 96;

    public long Bytes => bytes;

    public bool IsLive => isLive;

    public int Holders { get; set; }
}
