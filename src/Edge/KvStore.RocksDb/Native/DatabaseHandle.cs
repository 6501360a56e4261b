using System.Buffers;
using System.Runtime.InteropServices;
using System.Text;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// rocksdb_t. Any thread. The database is closed when the last running call and the last iterator have ended.
/// </summary>
internal sealed unsafe class DatabaseHandle : RocksHandle
{
    /// <summary>The rocksdb_column_family_handle_t of the only column family, which MultiGet needs.</summary>
    private readonly nint _family;

    private DatabaseHandle(nint pointer, nint family)
    {
        _family = family;
        Own(pointer);
    }

    public static DatabaseHandle Open(OptionsHandle options, string directory, bool isReadOnly = false)
    {
        nint error = 0;
        nint pointer;
        nint family = 0;
        var familyOptions = options.DangerousGetHandle();
        // The default column family is opened by its name, because RocksDB 7.8 has no other way to get its handle.
        fixed (
            byte* name = ZeroTerminated(directory),
                familyName = "default\0"u8
        )
        {
            var familyNames = stackalloc byte*[] { familyName };
            pointer = isReadOnly
                ? RocksDbNative.rocksdb_open_for_read_only_column_families(
                    options,
                    name,
                    num_column_families: 1,
                    familyNames,
                    &familyOptions,
                    &family,
                    error_if_wal_file_exists: 0,
                    ref error
                )
                : RocksDbNative.rocksdb_open_column_families(
                    options,
                    name,
                    num_column_families: 1,
                    familyNames,
                    &familyOptions,
                    &family,
                    ref error
                );
        }

        // The directory exists and may be empty. So if RocksDB misses a file, the store is damaged.
        ErrorString.ThrowIfSet(error, notFoundMeans: StorageFailure.Corrupt);
        return new DatabaseHandle(pointer, family);
    }

    public static void Destroy(OptionsHandle options, string directory)
    {
        nint error = 0;
        fixed (byte* name = ZeroTerminated(directory))
            RocksDbNative.rocksdb_destroy_db(options, name, ref error);
        ErrorString.ThrowIfSet(error);
    }

    public void Write(WriteOptionsHandle options, WriteBatchHandle batch)
    {
        nint error = 0;
        RocksDbNative.rocksdb_write(this, options, batch, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>Reads a value and copies it only once, from the block or memory table to the destination.</summary>
    public bool TryGet(ReadOptionsHandle options, ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        nint error = 0;
        nint slice;
        fixed (byte* bytes = key)
            slice = RocksDbNative.rocksdb_get_pinned(this, options, bytes, (nuint)key.Length, ref error);
        ErrorString.ThrowIfSet(error);
        if (slice == 0)
            return false;
        CopyAndFree(slice, destination);
        return true;
    }

    /// <summary>
    /// Reads with options that forbid disk access. Depending on its version and on the missing block, RocksDB reports a
    /// read that needs the disk as an error or as an empty value (GetContext::MarkKeyMayExist). So only a non-empty
    /// value counts as found.
    /// </summary>
    public bool TryGetCached(ReadOptionsHandle options, ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        nint error = 0;
        nint slice;
        fixed (byte* bytes = key)
            slice = RocksDbNative.rocksdb_get_pinned(this, options, bytes, (nuint)key.Length, ref error);
        ErrorString.Discard(error);
        return slice != 0 && CopyAndFree(slice, destination) > 0;
    }

    /// <summary>
    /// Like <see cref="IOrderedStore.TryGetMany"/>, for one group of keys. RocksDB holds all of its values at once.
    /// </summary>
    public bool TryGetMany(
        ReadOptionsHandle options,
        ReadOnlySpan<byte> keys,
        ReadOnlySpan<ValuePlace> places,
        Span<byte> destination
    )
    {
        var count = places.Length;
        var keyBytes = keys.Length / count;
        var starts = stackalloc byte*[count];
        var lengths = stackalloc nuint[count];
        var slices = stackalloc nint[count];
        var errors = stackalloc nint[count];
        fixed (byte* first = keys)
        {
            for (var i = 0; i < count; i++)
            {
                starts[i] = first + (i * keyBytes);
                lengths[i] = (nuint)keyBytes;
            }

            RocksDbNative.rocksdb_batched_multi_get_cf(
                this,
                options,
                _family,
                (nuint)count,
                starts,
                lengths,
                slices,
                errors,
                sorted_input: 1
            );
        }

        try
        {
            ErrorString.ThrowIfAnySet(new ReadOnlySpan<nint>(errors, count));
            for (var i = 0; i < count; i++)
            {
                if (slices[i] == 0 || !TryCopy(slices[i], destination.Slice(places[i].Start, places[i].Length)))
                    return false;
            }

            return true;
        }
        finally
        {
            for (var i = 0; i < count; i++)
            {
                if (slices[i] != 0)
                    RocksDbNative.rocksdb_pinnableslice_destroy(slices[i]);
            }
        }
    }

    public void Flush(FlushOptionsHandle options)
    {
        nint error = 0;
        RocksDbNative.rocksdb_flush(this, options, ref error);
        ErrorString.ThrowIfSet(error);
    }

    /// <summary>
    /// Flushes, then merges all levels into the last one. Returns when that is done, has failed, or was ended by
    /// <see cref="EndMerges"/>.
    /// </summary>
    public void Merge(CompactOptionsHandle options)
    {
        // The compaction call cannot return an error, so compare the database's error count before and after.
        var errors = Property("rocksdb.background-errors\0"u8);
        RocksDbNative.rocksdb_compact_range_opt(this, options, null, 0, null, 0);
        if (Property("rocksdb.background-errors\0"u8) > errors)
            throw new StorageException(
                StorageFailure.Io,
                "rocksdb: merging the files failed; see the file LOG in the store's directory"
            );
    }

    /// <summary>Ends a running <see cref="Merge"/> and prevents new ones.</summary>
    public void EndMerges() => RocksDbNative.rocksdb_disable_manual_compaction(this);

    public void Checkpoint(string directory)
    {
        nint error = 0;
        using var checkpoint = new CheckpointHandle(this);
        // Zero makes RocksDB flush first. Any other number would rely on RocksDB's own log, which is turned off.
        fixed (byte* name = ZeroTerminated(directory))
            RocksDbNative.rocksdb_checkpoint_create(checkpoint, name, log_size_for_flush: 0, ref error);
        ErrorString.ThrowIfSet(error);
    }

    public void SetOptions(params (string Name, string Value)[] options)
    {
        nint error = 0;
        RocksDbNative.rocksdb_set_options(
            this,
            options.Length,
            [.. options.Select(static option => option.Name)],
            [.. options.Select(static option => option.Value)],
            ref error
        );
        ErrorString.ThrowIfSet(error);
    }

    public long Property(ReadOnlySpan<byte> nameZeroTerminated)
    {
        fixed (byte* name = nameZeroTerminated)
            return RocksDbNative.rocksdb_property_int(this, name, out var value) == 0 ? checked((long)value) : 0;
    }

    public string TextProperty(ReadOnlySpan<byte> nameZeroTerminated)
    {
        nint value;
        fixed (byte* name = nameZeroTerminated)
            value = RocksDbNative.rocksdb_property_value(this, name);
        var text = Marshal.PtrToStringUTF8(value) ?? "";
        RocksDbNative.rocksdb_free(value);
        return text;
    }

    protected override void Destroy(nint pointer)
    {
        RocksDbNative.rocksdb_column_family_handle_destroy(_family);
        RocksDbNative.rocksdb_close(pointer);
    }

    private static bool TryCopy(nint slice, Span<byte> place)
    {
        var value = RocksDbNative.rocksdb_pinnableslice_value(slice, out var length);
        if (length != (nuint)place.Length)
            return false;
        new ReadOnlySpan<byte>(value, place.Length).CopyTo(place);
        return true;
    }

    private static nuint CopyAndFree(nint slice, IBufferWriter<byte> destination)
    {
        try
        {
            var value = RocksDbNative.rocksdb_pinnableslice_value(slice, out var length);
            destination.Write(new ReadOnlySpan<byte>(value, checked((int)length)));
            return length;
        }
        finally
        {
            RocksDbNative.rocksdb_pinnableslice_destroy(slice);
        }
    }

    private static byte[] ZeroTerminated(string text) => Encoding.UTF8.GetBytes(text + '\0');
}
