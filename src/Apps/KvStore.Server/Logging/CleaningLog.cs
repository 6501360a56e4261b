using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>
/// Logs why the store cannot be cleaned. The cleaner retries often, so a lasting problem is logged once.
/// </summary>
internal sealed class CleaningLog(ILogger logger)
{
    private string? _lastProblem;

    public void OnCleaning(StoreCleaning cleaning)
    {
        var previous = Interlocked.Exchange(ref _lastProblem, cleaning.Problem);
        if (cleaning.Problem is { } problem && problem != previous)
            logger.Warn("failed to remove compacted values from the store's files", ("error", problem));
    }
}
