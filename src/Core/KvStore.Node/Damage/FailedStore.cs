using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// The store with which a member could not run. A pass of the scrub first reads it as a start does, and then reads all
/// of its files. It changes none of them. Owned by the lane of the <see cref="StorelessNode"/>.
/// </summary>
/// <param name="stores">The member's stores.</param>
/// <param name="path">The path of the store.</param>
/// <param name="inspection">Compares the store with the member's log.</param>
/// <param name="proof">If set, each step fails with it, because only a start can meet this damage.</param>
internal sealed class FailedStore(
    IOrderedStoreProvider stores,
    string path,
    MemberInspection inspection,
    StorageException? proof
) : IScrubbedStore, IDisposable
{
    private IOrderedStore? _open;

    public string Path => path;

    public long FileBytes => stores.BytesOf(path);

    public byte[]? Scrub(byte[] position, long bytesMax)
    {
        if (proof is not null)
            throw proof;
        try
        {
            if (position.Length == 0)
            {
                Dispose();
                inspection.RunAsStart();
            }

            return new StoreDamage(stores, path).Watch(() => (_open ??= Open()).Scrub(position, bytesMax));
        }
        catch (StorageException failed) when (!failed.IsStoreDamage)
        {
            // No other store can mend this failure. So the pass ends, and the next start meets the failure and reports
            // it.
            return null;
        }
    }

    public void Dispose()
    {
        _open?.Dispose();
        _open = null;
    }

    private IOrderedStore Open() =>
        stores.OpenForReading(path) ?? throw new StorageException(StorageFailure.NotFound, $"{path} is gone");
}
