using KvStore.Primitives;

namespace KvStore.Load.Tests;

/// <summary>A workload whose calls are answered by a test's callback.</summary>
/// <param name="call">Gets the client's number and the call's number, and returns the response's size in bytes.</param>
internal sealed class FakeWorkload(Func<int, int, CancellationToken, ValueTask<long>> call) : IWorkload
{
    private int _disposed;

    public string Name => "fake";

    public int Disposed => _disposed;

    public Action? OnNewClient { get; init; }

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random)
    {
        OnNewClient?.Invoke();
        return new Client(this, number);
    }

    private sealed class Client(FakeWorkload load, int number) : ILoadClient
    {
        private int _calls;

        public ValueTask<long> CallAsync(CancellationToken cancellationToken) =>
            load.Answer(number, _calls++, cancellationToken);

        public void Dispose() => Interlocked.Increment(ref load._disposed);
    }

    private ValueTask<long> Answer(int number, int index, CancellationToken cancellationToken) =>
        call(number, index, cancellationToken);
}
