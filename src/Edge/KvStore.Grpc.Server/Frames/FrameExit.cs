namespace KvStore.Grpc.Server;

/// <summary>
/// Shared by both directions of a connection: the reader requests its end, and the writer sends it. Any thread.
/// </summary>
internal sealed class FrameExit
{
    private volatile bool _isAskedFor;

    public bool IsAskedFor => _isAskedFor;

    public int LastStream { get; private set; }

    public void AskFor(int lastStream)
    {
        LastStream = lastStream;
        _isAskedFor = true;
    }
}
