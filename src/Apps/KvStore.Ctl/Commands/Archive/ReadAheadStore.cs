using KvStore.Platform;

namespace KvStore.Ctl;

/// <summary>
/// An archive's store for one reader. It fetches announced objects meanwhile, and a signal ends each wait.
/// </summary>
internal sealed class ReadAheadStore(IArchiveStore store, CancellationToken stopping) : IArchiveStore, IDisposable
{
    /// <summary>Twice as many as a reader announces. Those that it never reads are forgotten.</summary>
    private const int FetchedMax = 16;

    private readonly OrderedDictionary<string, Task<byte[]?>> _fetched = [];

    public bool TryCreate(string name, ReadOnlyMemory<byte> content) =>
        throw new NotSupportedException("kvctl never changes an archive");

    public void Delete(string name) => throw new NotSupportedException("kvctl never changes an archive");

    public void Expect(string name)
    {
        if (_fetched.ContainsKey(name))
            return;
        if (_fetched.Count == FetchedMax)
            _fetched.RemoveAt(0);
        _fetched.Add(name, Start(() => store.Read(name)));
    }

    public byte[]? Read(string name) =>
        Wait(_fetched.Remove(name, out var fetching) ? fetching : Start(() => store.Read(name)));

    public IReadOnlyList<ListedObject> List(string folder, string after) =>
        Wait(Start(() => store.List(folder, after)));

    public IReadOnlyList<string> ListFolders() => Wait(Start(store.ListFolders));

    public void Dispose() => (store as IDisposable)?.Dispose();

    // Not on the pool: the store waits, and needs the pool for its connections.
    private Task<T> Start<T>(Func<T> call) =>
        Task.Factory.StartNew(call, stopping, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private T Wait<T>(Task<T> call) => call.WaitAsync(stopping).GetAwaiter().GetResult();
}
