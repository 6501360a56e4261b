namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// A handler that records the threads it runs on. The sender reads the record after its message was handled.
/// </summary>
internal sealed class Threads : ILaneHandler<int>
{
    private int _handled;

    public int Handled => Volatile.Read(ref _handled);

    public int Last { get; private set; }

    public HashSet<int> Seen { get; } = [];

    public Exception? Failure { get; set; }

    /// <summary>If set, the handler blocks until this event is signalled.</summary>
    public ManualResetEventSlim? Gate { get; set; }

    public bool IsInside => Volatile.Read(ref _isInside);

    private bool _isInside;

    public void Handle(ReadOnlySpan<int> batch)
    {
        if (Failure is not null)
            throw Failure;
        Volatile.Write(ref _isInside, true);
        Gate?.Wait();
        Volatile.Write(ref _isInside, false);
        Last = Environment.CurrentManagedThreadId;
        Seen.Add(Last);
        Volatile.Write(ref _handled, _handled + batch.Length);
    }
}
