namespace KvStore.Platform;

/// <summary>Copies or reads a store record by record.</summary>
public static class StoreRecords
{
    /// <summary>
    /// The size of one write while copying: large enough to be cheap, and small compared to a memtable.
    /// </summary>
    private const int BatchBytes = 1 << 20;

    /// <summary>
    /// Writes the records that the store has now to an empty store, and flushes it. <paramref name="onCopied"/> gets
    /// the bytes that were copied so far, for the last time after the flush.
    /// </summary>
    public static void Copy(IOrderedStore store, IOrderedStore copy, Action<long>? onCopied = null)
    {
        var batch = new StoreBatch();
        var copied = 0L;
        using (var scan = store.ScanToEnd([], []))
        {
            while (scan.MoveNext())
            {
                batch.Put(scan.Key, scan.Value);
                if (batch.Length < BatchBytes)
                    continue;
                copied += batch.Length;
                Write(copy, batch);
                onCopied?.Invoke(copied);
            }
        }

        copied += batch.Length;
        Write(copy, batch);
        copy.Flush();
        onCopied?.Invoke(copied);
    }

    /// <summary>Reads the records of a range, so that damage in them throws. The bounds are those of a scan.</summary>
    public static void Read(IOrderedStore store, ReadOnlySpan<byte> fromInclusive, ReadOnlySpan<byte> toExclusive)
    {
        using var scan = store.Scan(fromInclusive, toExclusive);
        while (scan.MoveNext())
            _ = scan.Value;
    }

    private static void Write(IOrderedStore store, StoreBatch batch)
    {
        if (batch.Count > 0)
            store.WriteSorted(batch);
        batch.Clear();
    }
}
