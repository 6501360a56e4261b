namespace KvStore.RocksDb;

/// <summary>rocksdb_sstfilewriter_t, which writes one table file outside of any database. One thread.</summary>
internal sealed class TableWriterHandle : RocksHandle
{
    private TableWriterHandle(OptionsHandle family)
    {
        using var file = new FileOptionsHandle();
        Own(RocksDbNative.rocksdb_sstfilewriter_create(file, family));
    }

    /// <summary>Creates a file with the format and the compression of a column family.</summary>
    public static TableWriterHandle Create(string path, OptionsHandle family)
    {
        var writer = new TableWriterHandle(family);
        nint error = 0;
        RocksDbNative.rocksdb_sstfilewriter_open(writer, path, ref error);
        if (error != 0)
            writer.Dispose();
        ErrorString.ThrowIfSet(error);
        return writer;
    }

    /// <summary>RocksDB refuses a key that is not greater than the previous one.</summary>
    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        nint error = 0;
        RocksDbNative.rocksdb_sstfilewriter_put(this, key, (nuint)key.Length, value, (nuint)value.Length, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>Completes the file and syncs it. It must have a record.</summary>
    public void Finish()
    {
        nint error = 0;
        RocksDbNative.rocksdb_sstfilewriter_finish(this, ref error);
        ErrorString.ThrowIfSet(error);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_sstfilewriter_destroy(pointer);
}

/// <summary>rocksdb_envoptions_t. A writer copies them.</summary>
internal sealed class FileOptionsHandle : RocksHandle
{
    /// <summary>
    /// The writer awaits the disk after this many bytes, so that a sync of the log does not wait behind a whole table
    /// (ADR 0079). With the smaller pieces of a flush, a cloud volume would be idle for a quarter of the time.
    /// </summary>
    private const int PacedBytes = 4 << 20;

    public FileOptionsHandle()
    {
        Own(RocksDbNative.rocksdb_envoptions_create());
        // An older library cannot wait for each piece, but its writer also starts the disk after each mebibyte.
        if (!RocksLibrary.Has(nameof(RocksDbNative.rocksdb_envoptions_set_strict_bytes_per_sync)))
            return;
        RocksDbNative.rocksdb_envoptions_set_bytes_per_sync(this, PacedBytes);
        RocksDbNative.rocksdb_envoptions_set_strict_bytes_per_sync(this, 1);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_envoptions_destroy(pointer);
}

/// <summary>rocksdb_ingestexternalfileoptions_t. A file is moved by a hard link, or else copied.</summary>
internal sealed class IngestOptionsHandle : RocksHandle
{
    public IngestOptionsHandle(bool movesFile)
    {
        Own(RocksDbNative.rocksdb_ingestexternalfileoptions_create());
        RocksDbNative.rocksdb_ingestexternalfileoptions_set_move_files(this, movesFile ? (byte)1 : (byte)0);
    }

    protected override void Destroy(nint pointer) => RocksDbNative.rocksdb_ingestexternalfileoptions_destroy(pointer);
}
