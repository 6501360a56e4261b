namespace KvStore.RocksDb;

/// <summary>
/// Cleans a store in the background, a pause after it was woken. The thread begins at the first call of
/// <see cref="Wake"/>, so a store that is only read has none. Any thread.
/// </summary>
/// <param name="clean">Returns true if more work may be due. It reports its own failures.</param>
/// <param name="pause">See <see cref="RocksStoreOptions.CleaningPause"/>.</param>
/// <param name="closing">Ends the thread.</param>
internal sealed class CleaningThread(Func<bool> clean, TimeSpan pause, CancellationToken closing) : IDisposable
{
    /// <summary>Work that failed, or found no room on the disk, is tried again after this many pauses.</summary>
    private const int PausesPerRetry = 10;

    private readonly ManualResetEventSlim _due = new();
    private readonly Lock _lock = new();
    private Thread? _thread;

    private TimeSpan RetryInterval => pause > TimeSpan.Zero ? pause * PausesPerRetry : Timeout.InfiniteTimeSpan;

    public void Wake()
    {
        lock (_lock)
        {
            if (closing.IsCancellationRequested)
                return;
            _due.Set();
            _thread ??= TryStart();
        }
    }

    /// <summary>Waits for the thread. The token must be cancelled first.</summary>
    public void Dispose()
    {
        lock (_lock)
            _thread?.Join();
        _due.Dispose();
    }

    /// <summary>Returns null at the system's limit of threads, which must not fail the store's writer.</summary>
    private Thread? TryStart()
    {
        try
        {
            var thread = new Thread(Run) { Name = "store cleaner", IsBackground = true };
            thread.Start();
            return thread;
        }
        catch (OutOfMemoryException)
        {
            return null;
        }
    }

    private void Run()
    {
        while (!closing.IsCancellationRequested)
        {
            try
            {
                _due.Wait(RetryInterval, closing);
                if (closing.WaitHandle.WaitOne(pause))
                    return;
                _due.Reset();
                if (clean())
                    _due.Set();
            }
            catch (OperationCanceledException)
            {
                return;
            }
        }
    }
}
