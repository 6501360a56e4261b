namespace KvStore.Grpc.Server;

/// <summary>A large request that <see cref="RequestBudget"/> counts. Dispose it before its call ends.</summary>
public sealed class HeldRequest : IDisposable
{
    private readonly SharedBudget _budget;
    private readonly BudgetHold _held;
    private long _progress;

    internal HeldRequest(SharedBudget budget, BudgetHold held)
    {
        _budget = budget;
        _held = held;
        held.OnOffered();
    }

    /// <summary>Reports the bytes received so far. A trickle of bytes does not count as progress.</summary>
    public void OnArriving(long bytes)
    {
        if (bytes < _progress + RequestBudget.SmallBytes)
            return;
        _progress = bytes;
        _held.OnOffered();
    }

    /// <summary>Call this when the whole request has arrived.</summary>
    public void OnArrived() => _held.OnTaken();

    public void Dispose() => _budget.GiveBack(_held);
}
