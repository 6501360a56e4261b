using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Implements <see cref="IOrderedStore.WriteSorted"/>. The records go straight into table files, which spares a copy
/// into a memory table and its flush. The writing thread only.
/// </summary>
/// <remarks>
/// A file has as many records as the largest memory table, even in a small store, because each file costs several syncs.
/// </remarks>
internal sealed class SortedTables(DatabaseHandle database, string directory, RocksStoreOptions options) : IDisposable
{
    /// <summary>RocksDB ignores a file of this name, and it goes with the store's directory.</summary>
    private readonly string _path = Path.Join(directory, "sorted.tmp");
    private TableWriterHandle? _writer;
    private ColumnFamily? _family;
    private long _bytesLeft;

    public void Write(StoreBatch batch, FamilySizes sizes)
    {
        for (var record = batch.Read(); record.MoveNext(); )
        {
            if (record.Operation != StoreBatch.Operation.Put)
                throw new ArgumentException("a sorted batch has only puts", nameof(batch));
            var family = database.FamilyOf(record.Key);
            if (family != _family || _bytesLeft <= 0)
                FinishTable();
            _writer ??= BeginTable(family, sizes);
            _writer.Put(record.Key, record.Value);
            _bytesLeft -= record.Key.Length + record.Value.Length;
        }
    }

    /// <summary>Makes the unfinished table, if there is one, a durable part of the database.</summary>
    public void FinishTable()
    {
        if (_writer is null)
            return;
        using (var writer = _writer)
        {
            _writer = null;
            writer.Finish();
        }

        try
        {
            _family!.Ingest(_path, movesFile: true);
        }
        catch (StorageException refused) when (ErrorString.IsOfHardLink(refused))
        {
            // RocksDB copies the file itself only after EXDEV or ENOTSUP. Linux says EPERM for FAT and many shares.
            _family!.Ingest(_path, movesFile: false);
        }

        StoreDirectory.DeleteFile(_path);
    }

    public void Dispose() => _writer?.Dispose();

    private TableWriterHandle BeginTable(ColumnFamily family, FamilySizes sizes)
    {
        // After a crash, the path may still be a link to one of the database's tables, which must not be overwritten.
        StoreDirectory.DeleteFile(_path);
        _family = family;
        _bytesLeft = options.WriteBufferBytes;
        using var native = new OpenOptions(options, sizes, fileCount: 0);
        return TableWriterHandle.Create(_path, family == database.Values ? native.OfValues : native.OfTables);
    }
}
