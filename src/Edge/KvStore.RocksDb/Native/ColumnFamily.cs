using System.Buffers;
using System.Runtime.InteropServices;
using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>rocksdb_column_family_handle_t. Its database owns it, and outlives each call. Any thread.</summary>
internal sealed unsafe class ColumnFamily(DatabaseHandle database, nint pointer, string familyName)
{
    public DatabaseHandle Database => database;

    public nint Pointer => pointer;

    /// <summary>Reads a value and copies it only once, from the block or memory table to the destination.</summary>
    public bool TryGet(ReadOptionsHandle options, ReadOnlySpan<byte> key, IBufferWriter<byte> destination)
    {
        nint error = 0;
        nint slice;
        fixed (byte* bytes = key)
            slice = RocksDbNative.rocksdb_get_pinned_cf(
                database,
                options,
                pointer,
                bytes,
                (nuint)key.Length,
                ref error
            );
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
            slice = RocksDbNative.rocksdb_get_pinned_cf(
                database,
                options,
                pointer,
                bytes,
                (nuint)key.Length,
                ref error
            );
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
                database,
                options,
                pointer,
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

    /// <summary>
    /// Merges the files that overlap [first, last] into the last level; an empty key means no bound. A family with a
    /// filter rewrites that level, too. Returns when that is done, or was ended by
    /// <see cref="DatabaseHandle.EndMerges"/>.
    /// </summary>
    public void Merge(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        using var options = new CompactOptionsHandle();
        // The compaction call cannot return an error, so compare the database's error count before and after.
        var errors = database.BackgroundErrors;
        fixed (byte* start = first)
        fixed (byte* limit = last)
            RocksDbNative.rocksdb_compact_range_cf_opt(
                database,
                pointer,
                options,
                start,
                (nuint)first.Length,
                limit,
                (nuint)last.Length
            );
        if (database.BackgroundErrors > errors)
            throw new StorageException(
                StorageFailure.Io,
                $"merging the files failed: {database.DescribeBackgroundError()}"
            );
    }

    /// <summary>Adds the table of a <see cref="TableWriterHandle"/> to this family, durably.</summary>
    public void Ingest(string path, bool movesFile)
    {
        using var options = new IngestOptionsHandle(movesFile);
        nint error = 0;
        RocksDbNative.rocksdb_ingest_external_file_cf(database, pointer, [path], list_len: 1, options, ref error);
        ErrorString.ThrowIfSet(error);
    }

    public List<TableFile> Files()
    {
        var files = new List<TableFile>();
        var all = RocksDbNative.rocksdb_livefiles(database);
        try
        {
            for (var i = 0; i < RocksDbNative.rocksdb_livefiles_count(all); i++)
            {
                if (Marshal.PtrToStringUTF8(RocksDbNative.rocksdb_livefiles_column_family_name(all, i)) == familyName)
                    files.Add(FileAt(all, i));
            }
        }
        finally
        {
            RocksDbNative.rocksdb_livefiles_destroy(all);
        }

        return files;
    }

    public void SetOptions(params (string Name, string Value)[] options)
    {
        nint error = 0;
        RocksDbNative.rocksdb_set_options_cf(
            database,
            pointer,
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
            return RocksDbNative.rocksdb_property_int_cf(database, pointer, name, out var value) == 0
                ? checked((long)value)
                : 0;
    }

    public string TextProperty(ReadOnlySpan<byte> nameZeroTerminated)
    {
        nint value;
        fixed (byte* name = nameZeroTerminated)
            value = RocksDbNative.rocksdb_property_value_cf(database, pointer, name);
        var text = Marshal.PtrToStringUTF8(value) ?? "";
        RocksDbNative.rocksdb_free(value);
        return text;
    }

    private static TableFile FileAt(nint files, int index)
    {
        var first = RocksDbNative.rocksdb_livefiles_smallestkey(files, index, out var firstBytes);
        var last = RocksDbNative.rocksdb_livefiles_largestkey(files, index, out var lastBytes);
        return new TableFile(
            Marshal.PtrToStringUTF8(RocksDbNative.rocksdb_livefiles_name(files, index))!,
            (long)RocksDbNative.rocksdb_livefiles_size(files, index),
            new ReadOnlySpan<byte>(first, (int)firstBytes).ToArray(),
            new ReadOnlySpan<byte>(last, (int)lastBytes).ToArray()
        );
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
}

internal sealed record TableFile(string Name, long Bytes, byte[] FirstKey, byte[] LastKey);
