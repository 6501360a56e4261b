namespace KvStore.Load.Tests;

/// <summary>A caller for which all steps of a function count as one call. The answers' sizes are not counted.</summary>
internal sealed class StepsClient(Func<Task> steps) : ILoadClient
{
    public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
    {
        await steps().WaitAsync(cancellationToken);
        return 0;
    }

    public void Dispose() { }
}
