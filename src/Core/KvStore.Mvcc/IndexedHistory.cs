using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>Finds the versions of keys in the index of a running member.</summary>
internal sealed class IndexedHistory(MvccView view) : IKeyHistory
{
    public Revision Compacted => view.Compacted;

    public bool IsLive(ReadOnlySpan<byte> key, ItemRevision put, Revision at) =>
        view.TryGet(key, at, out var version) && version.Modified == put;

    public bool Exists(ReadOnlySpan<byte> key, Revision at) => view.TryGet(key, at, out _);

    public bool AnyLive(Revision at, Func<ReadOnlySpan<byte>, Revision, bool> condition)
    {
        for (var live = view.Seek([0], [0], at); live.MoveNext(); )
        {
            if (condition(live.Key, live.Version.Created))
                return true;
        }

        return false;
    }
}
