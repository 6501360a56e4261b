namespace KvStore.Grpc.Client;

/// <summary>One attempt of a <see cref="DialRace{T}"/>, and how far it has come. Thread-safe.</summary>
internal sealed class DialAttempt(int target, TimeProvider time)
{
    private volatile DialStep _step;
    private long _stepSince = time.GetTimestamp();

    /// <summary>The number of the server that is dialled, from zero.</summary>
    public int Target => target;

    public DialStep Step => _step;

    public TimeSpan TimeInStep => time.GetElapsedTime(Interlocked.Read(ref _stepSince));

    public void Enter(DialStep step)
    {
        Interlocked.Exchange(ref _stepSince, time.GetTimestamp());
        _step = step;
    }

    /// <summary>
    /// Creates an error that names the current phase of connecting. Its text begins with Go's "i/o timeout".
    /// </summary>
    public SlowDialException TooSlow()
    {
        var step = Step switch
        {
            DialStep.Preparation => "reading the certificate files",
            DialStep.Lookup => "the DNS lookup",
            DialStep.Connect => "the TCP connect",
            DialStep.Handshake => "the TLS handshake",
            _ => "the server's first answer",
        };
        return new SlowDialException(target, $"i/o timeout: {step} takes too long");
    }
}
