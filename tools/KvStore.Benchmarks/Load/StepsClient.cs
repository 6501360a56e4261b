using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>
/// A load client that counts one run of <c>steps</c> as one call, however many RPCs it makes. It reports no response
/// bytes.
/// </summary>
internal sealed class StepsClient(Func<Task> steps) : ILoadClient
{
    public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
    {
        await steps().WaitAsync(cancellationToken);
        return 0;
    }

    public void Dispose() { }
}
