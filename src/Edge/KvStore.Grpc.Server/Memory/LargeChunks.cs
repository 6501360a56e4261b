namespace KvStore.Grpc.Server;

/// <summary>
/// Limits how many streams send in chunks of <see cref="AnswerChunks.BytesMax"/> at a time. A stream whose client stops
/// reading keeps its chunk, so without a limit each such stream would need several times its usual memory (W8). Any
/// thread.
/// </summary>
internal sealed class LargeChunks(ClientMemory memory)
{
    /// <summary>
    /// All large chunks together hold at most the clients' memory divided by this. Their buffers can be twice as large.
    /// </summary>
    private const int MemoryShare = 16;

    private int _taken;

    /// <summary>False if the stream must use small chunks. After true, call <see cref="GiveBack"/>.</summary>
    public bool TryTake()
    {
        var bytesMax = memory.BytesMax;
        var bytes = (long)Interlocked.Increment(ref _taken) * AnswerChunks.BytesMax;
        if (bytes <= bytesMax / MemoryShare && memory.HeldBytes + AnswerChunks.BytesMax <= bytesMax)
            return true;
        GiveBack();
        return false;
    }

    public void GiveBack() => Interlocked.Decrement(ref _taken);
}
