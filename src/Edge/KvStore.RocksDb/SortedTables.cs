using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Implements <see cref="IOrderedStore.WriteSorted"/>. The records go straight into table files, which spares a copy
/// into a memory table and its flush. The writing thread only.
/// </summary>
/// <remarks>
/// Each file costs several syncs, so the files are larger than flushes would make them in a store of the same size.
/// They still grow with the store, because cleaning a file needs room for it, which a small disk may lack.
/// </remarks>
internal sealed class SortedTables(DatabaseHandle database, string directory, RocksStoreOptions options) : IDisposable
{
    private const long FirstTableBytes = 16 << 20;

    /// <summary>A later table has the bytes before it divided by this, up to the size of the largest flush.</summary>
    private const int StoreShare = 4;

    /// <summary>RocksDB ignores a file of this name, and it goes with the store's directory.</summary>
    private readonly string _path = Path.Join(directory, "sorted.tmp");
    private TableWriterHandle? _writer;
    private ColumnFamily? _family;
    private long _writtenBytes;

    /// <summary>The table ends when <see cref="_writtenBytes"/> reaches this.</summary>
    private long _tableEnd;

    public void Write(StoreBatch batch, FamilySizes sizes)
    {
        for (var record = batch.Read(); record.MoveNext(); )
        {
            if (record.Operation != StoreBatch.Operation.Put)
                throw new ArgumentException("a sorted batch has only puts", nameof(batch));
            var family = database.FamilyOf(record.Key);
            if (family != _family || _writtenBytes >= _tableEnd)
                FinishTable();
            _writer ??= BeginTable(family, sizes);
            _writer.Put(record.Key, record.Value);
            _writtenBytes += record.Key.Length + record.Value.Length;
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
            // Each table is then written twice.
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
        var wantedBytes = Math.Max(FirstTableBytes, _writtenBytes / StoreShare);
        _tableEnd = _writtenBytes + Math.Min(wantedBytes, options.WriteBufferBytes);
        using var native = new OpenOptions(options, sizes, fileCount: 0);
        return TableWriterHandle.Create(_path, family == database.Values ? native.OfValues : native.OfTables);
    }
}
