namespace KvStore.Grpc.Server;

/// <summary>Lets a connection's reader ask its writer to send GOAWAY. Any thread.</summary>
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
