using KvStore.Platform;

namespace KvStore.RocksDb;

public sealed class RocksOrderedStoreProvider : IOrderedStoreProvider
{
    private readonly RocksStoreOptions _options;

    public RocksOrderedStoreProvider(RocksStoreOptions options)
    {
        options.Validate();
        _options = options;
    }

    /// <summary>
    /// Hears the directory of a store that cannot be read, also when it is opened. Any thread.
    /// </summary>
    public Action<string, StorageException>? ReadFailed { get; init; }

    /// <summary>The layout of the store in a directory, or null if there is none. Changes nothing.</summary>
    public StoreLayout? LayoutOf(string directory) => StoreDirectory.LayoutOf(_options.Pins.Resolve(directory));

    public IOrderedStore Open(string directory) => Open(directory, _options);

    public IOrderedStore OpenLike(string directory, string model) =>
        Open(
            directory,
            _options with
            {
                Layout = _options.Layout ?? StoreDirectory.LayoutIfReadable(_options.Pins.Resolve(model)),
            }
        );

    public IOrderedStore? OpenForReading(string directory) => RocksOrderedStore.OpenForReading(directory, _options);

    public string ManifestOf(string directory) =>
        Path.Join(directory, StoreDirectory.NameOfManifest(_options.Pins.Resolve(directory)));

    public string? FindMalformedTable(string directory) =>
        TablePropertiesCheck.FindMalformed(_options.Pins.Resolve(directory)) is { } name
            ? Path.Join(directory, name)
            : null;

    private RocksOrderedStore Open(string directory, RocksStoreOptions options)
    {
        void Report(StorageException failed) => ReadFailed?.Invoke(directory, failed);

        try
        {
            return RocksOrderedStore.Open(directory, options with { ReadFailed = options.ReadFailed + Report });
        }
        catch (StorageException damage) when (damage.MayBeDamage)
        {
            Report(damage);
            throw;
        }
    }

    public long BytesOf(string directory)
    {
        try
        {
            return RocksOrderedStore.TableFilesIn(_options.Pins.Resolve(directory)).Bytes;
        }
        catch (StorageException)
        {
            return 0;
        }
    }

    public void Destroy(string directory)
    {
        directory = _options.Pins.Resolve(directory);
        // Let RocksDB destroy the store first: it takes the store's lock, so a store that is still open is refused and
        // stays intact.
        DatabaseHandle.Destroy(directory);
        StoreDirectory.Delete(directory);
    }
}
