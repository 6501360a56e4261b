using System.Text;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// rocksdb_t. Any thread. The database is closed when the last running call and the last iterator have ended.
/// </summary>
internal sealed unsafe class DatabaseHandle : RocksHandle
{
    private readonly ColumnFamily[] _all;

    private DatabaseHandle(nint pointer, nint[] families, OpenOptions options)
    {
        _all = [.. families.Zip(options.FamilyNames, (family, name) => new ColumnFamily(this, family, name))];
        Families = options.Layout == StoreLayout.Split ? _all[1..] : _all;
        ValueFilter = options.ValueFilter;
        var held = false;
        ValueFilter?.DangerousAddRef(ref held);
        Own(pointer);
    }

    /// <summary>The families that hold data.</summary>
    public ColumnFamily[] Families { get; }

    public ColumnFamily Tables => Families[0];

    /// <summary>The family with the revisions. In the unified layout, it is the same as <see cref="Tables"/>.</summary>
    public ColumnFamily Values => Families[^1];

    /// <summary>Null in the unified layout.</summary>
    public FilterHandle? ValueFilter { get; }

    /// <summary>A number that rises when a batch becomes visible.</summary>
    public ulong Sequence => RocksDbNative.rocksdb_get_latest_sequence_number(this);

    // RocksDB keeps the figures of the whole database in its default family.
    public long BackgroundErrors => _all[0].Property("rocksdb.background-errors\0"u8);

    /// <summary>
    /// The error of a merge after which RocksDB refuses writes. <see cref="DescribeBackgroundError"/> finds it.
    /// </summary>
    public StorageException? StoppedBy { get; private set; }

    public string Statistics => _all[0].TextProperty("rocksdb.dbstats\0"u8);

    public static DatabaseHandle Open(OpenOptions options, string directory, bool isReadOnly)
    {
        nint error = 0;
        var names = options.FamilyNames;
        nint[] ofFamilies = [.. options.OfFamilies.Select(static family => family.DangerousGetHandle())];
        var families = new nint[names.Length];
        var pointer = isReadOnly
            ? RocksDbNative.rocksdb_open_for_read_only_column_families(
                options.OfDatabase,
                directory,
                names.Length,
                names,
                ofFamilies,
                families,
                error_if_wal_file_exists: 0,
                ref error
            )
            : RocksDbNative.rocksdb_open_column_families(
                options.OfDatabase,
                directory,
                names.Length,
                names,
                ofFamilies,
                families,
                ref error
            );

        // The directory exists and may be empty. So if RocksDB misses a file, the store is damaged.
        ErrorString.ThrowIfSet(error, notFoundMeans: StorageFailure.Corrupt);
        var database = new DatabaseHandle(pointer, families, options);
        try
        {
            if (!options.AllowsMissingFiles)
                TableFileCheck.Run(database, directory);
            return database;
        }
        catch (StorageException)
        {
            database.Dispose();
            throw;
        }
    }

    public static void Destroy(string directory)
    {
        using var options = new OptionsHandle();
        nint error = 0;
        fixed (byte* name = ZeroTerminated(directory))
            RocksDbNative.rocksdb_destroy_db(options, name, ref error);
        ErrorString.ThrowIfSet(error);
    }

    public ColumnFamily FamilyOf(ReadOnlySpan<byte> key) => RevisionKey.IsInTable(key) ? Values : Tables;

    public void Write(WriteOptionsHandle options, WriteBatchHandle batch)
    {
        nint error = 0;
        RocksDbNative.rocksdb_write(this, options, batch, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>Changes options of the whole database. An older library cannot, and keeps those that it has.</summary>
    public void SetOptions((string Name, string Value)[] options)
    {
        if (!RocksLibrary.Has(nameof(RocksDbNative.rocksdb_set_db_options)))
            return;
        nint error = 0;
        string[] names = [.. options.Select(static option => option.Name)];
        string[] values = [.. options.Select(static option => option.Value)];
        RocksDbNative.rocksdb_set_db_options(this, options.Length, names, values, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>Flushes all families at the same batch.</summary>
    public void Flush()
    {
        using var options = new FlushOptionsHandle();
        nint[] families = [.. Families.Select(static family => family.Pointer)];
        nint error = 0;
        RocksDbNative.rocksdb_flush_cfs(this, options, families, families.Length, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>RocksDB's C API has no call for the error of a background job, but a flush returns it.</summary>
    public string DescribeBackgroundError()
    {
        try
        {
            Flush();
            return "see the file LOG in the store's directory";
        }
        catch (StorageException failed)
        {
            StoppedBy = failed;
            return failed.Message;
        }
    }

    /// <summary>Ends a running <see cref="ColumnFamily.Merge"/> and prevents new ones.</summary>
    public void EndMerges() => RocksDbNative.rocksdb_disable_manual_compaction(this);

    /// <summary>Keeps replaced files on disk until <see cref="ResumeDeletions"/>. RocksDB counts such pauses.</summary>
    public void PauseDeletions()
    {
        nint error = 0;
        RocksDbNative.rocksdb_disable_file_deletions(this, ref error);
        ErrorString.ThrowIfSet(error);
    }

    public void ResumeDeletions()
    {
        nint error = 0;
        RocksDbNative.rocksdb_enable_file_deletions(this, ref error);
        ErrorString.ThrowIfSet(error);
    }

    public void Checkpoint(string directory)
    {
        nint error = 0;
        using var checkpoint = new CheckpointHandle(this);
        // Zero makes RocksDB flush first. Any other number would rely on RocksDB's own log, which is turned off.
        fixed (byte* name = ZeroTerminated(directory))
            RocksDbNative.rocksdb_checkpoint_create(checkpoint, name, log_size_for_flush: 0, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>The sum of a property over the families.</summary>
    public long Total(ReadOnlySpan<byte> nameZeroTerminated)
    {
        var total = 0L;
        foreach (var family in Families)
            total += family.Property(nameZeroTerminated);
        return total;
    }

    protected override void Destroy(nint pointer)
    {
        foreach (var family in _all)
            RocksDbNative.rocksdb_column_family_handle_destroy(family.Pointer);
        RocksDbNative.rocksdb_close(pointer);
        ValueFilter?.DangerousRelease();
    }

    private static byte[] ZeroTerminated(string text) => Encoding.UTF8.GetBytes(text + '\0');
}
