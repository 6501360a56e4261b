namespace KvStore.Grpc.Server;

/// <summary>One of the <see cref="StreamSlots"/>. Dispose it before its call ends.</summary>
public sealed class StreamSlot : IDisposable
{
    private readonly SharedBudget _slots;
    private readonly BudgetHold _held;
    private readonly int _bytesPerSecondMin;

    internal StreamSlot(SharedBudget slots, BudgetHold held, int bytesPerSecondMin) =>
        (_slots, _held, _bytesPerSecondMin) = (slots, held, bytesPerSecondMin);

    /// <summary>Awaits a write of this many bytes, and records how long the client took.</summary>
    public async ValueTask WaitForAsync(Task writing, int bytes)
    {
        _held.OnOffered();
        await writing.ConfigureAwait(false);
        _held.OnTaken(TimeSpan.FromSeconds((double)bytes / _bytesPerSecondMin));
    }

    public void Dispose() => _slots.GiveBack(_held);
}
