namespace KvStore.RocksDb;

/// <summary>
/// rocksdb_iterator_t. One thread at a time. Keeps references to the database and its read options, because RocksDB
/// needs both until the iterator is destroyed, and finalizers run in any order.
/// </summary>
internal sealed unsafe class IteratorHandle : RocksHandle
{
    private readonly DatabaseHandle _database;
    private readonly ReadOptionsHandle _options;

    private IteratorHandle(DatabaseHandle database, ReadOptionsHandle options, nint pointer)
    {
        _database = database;
        _options = options;
        var held = false;
        database.DangerousAddRef(ref held);
        options.DangerousAddRef(ref held);
        Own(pointer);
    }

    public bool IsValid => RocksDbNative.rocksdb_iter_valid(Pointer) != 0;

    /// <summary>The current pair's memory belongs to RocksDB and is valid only until the iterator moves.</summary>
    public ReadOnlySpan<byte> Key
    {
        get
        {
            var bytes = RocksDbNative.rocksdb_iter_key(Pointer, out var length);
            return new ReadOnlySpan<byte>(bytes, checked((int)length));
        }
    }

    public ReadOnlySpan<byte> Value
    {
        get
        {
            var bytes = RocksDbNative.rocksdb_iter_value(Pointer, out var length);
            return new ReadOnlySpan<byte>(bytes, checked((int)length));
        }
    }

    // Skips the marshaller's reference counting: a scan has one user, which keeps this object alive during the call.
    private nint Pointer
    {
        get
        {
            ObjectDisposedException.ThrowIf(IsClosed, this);
            return handle;
        }
    }

    public static IteratorHandle Open(ColumnFamily family, ReadOptionsHandle options) =>
        OpenTogether([family], options)[0];

    /// <summary>Opens an iterator for each family, all on the same state of their database.</summary>
    public static IteratorHandle[] OpenTogether(ReadOnlySpan<ColumnFamily> families, ReadOptionsHandle options)
    {
        var database = families[0].Database;
        var familyPointers = stackalloc nint[families.Length];
        var pointers = stackalloc nint[families.Length];
        var iterators = new IteratorHandle[families.Length];
        for (var i = 0; i < families.Length; i++)
            familyPointers[i] = families[i].Pointer;
        // The database must stay open until the iterators hold it.
        var held = false;
        database.DangerousAddRef(ref held);
        try
        {
            nint error = 0;
            RocksDbNative.rocksdb_create_iterators(
                database,
                options,
                familyPointers,
                pointers,
                (nuint)families.Length,
                ref error
            );
            ErrorString.ThrowIfSet(error);
            for (var i = 0; i < families.Length; i++)
                iterators[i] = new IteratorHandle(database, options, pointers[i]);
            return iterators;
        }
        finally
        {
            database.DangerousRelease();
        }
    }

    public void Seek(ReadOnlySpan<byte> key)
    {
        fixed (byte* bytes = key)
            RocksDbNative.rocksdb_iter_seek(Pointer, bytes, (nuint)key.Length);
        GC.KeepAlive(this);
    }

    public void Next()
    {
        RocksDbNative.rocksdb_iter_next(Pointer);
        GC.KeepAlive(this);
    }

    /// <summary>An iterator becomes invalid both at the end and after an error.</summary>
    public void ThrowIfFailed()
    {
        nint error = 0;
        RocksDbNative.rocksdb_iter_get_error(Pointer, ref error);
        GC.KeepAlive(this);
        ErrorString.ThrowIfSet(error);
    }

    protected override void Destroy(nint pointer)
    {
        RocksDbNative.rocksdb_iter_destroy(pointer);
        _options.DangerousRelease();
        _database.DangerousRelease();
    }
}
