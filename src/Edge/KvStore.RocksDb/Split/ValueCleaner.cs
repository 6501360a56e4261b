using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Gives the space of dead values back: it rewrites the files that the <see cref="CleaningRules"/> choose, and then
/// removes their marks. A file without a live value leaves no new file. One thread at a time.
/// </summary>
internal sealed class ValueCleaner(
    SplitFamilies families,
    ColumnFamily values,
    string directory,
    RocksStoreOptions options
)
{
    /// <summary>On a nearly full disk, one rewrite may take the free space divided by this.</summary>
    private const int FreeBytesPerRoomByte = 32;

    private readonly ValueFiles _files = new(values);

    /// <summary>
    /// The live bytes that one rewrite may have. It spares the log's reserve, because the old files stay while a copy
    /// of the store uses them. It takes only half of the rest, because live bytes are an estimate.
    /// </summary>
    private long RoomBytes
    {
        get
        {
            var free = options.FreeBytes(directory);
            return Math.Max((free - options.LogReserveBytes) / 2, free / FreeBytesPerRoomByte);
        }
    }

    /// <summary>Rewrites the files that are due and fit on the disk. Returns true if there were any.</summary>
    public bool CleanDue(CancellationToken closing)
    {
        var files = _files.Measure(families.Marks, closing);
        RemoveMarksBetween(files);
        var runs = RulesFor(files).Due(files);
        if (!runs.Any(Fits))
            return false;
        families.FlushMarks();
        Rewrite(runs, closing);
        return true;
    }

    /// <summary>Removes every value that was deleted before this call.</summary>
    public void CleanAll(CancellationToken closing)
    {
        families.FlushMarks();
        var files = _files.Measure(families.Marks, closing);
        RemoveMarksBetween(files);
        if (Rewrite(RulesFor(files).All(files), closing) > 0)
            throw new StorageException(StorageFailure.NoSpace, "not enough disk space to rewrite a file of the store");
    }

    private CleaningRules RulesFor(ValueFile[] files)
    {
        var sizes = TableSizes.For(files.Sum(static file => file.Bytes), options);
        // RocksDB's own merges wait for a run, so a run must be short.
        var runBytesMax = Math.Min(options.TableFileBytes, RoomBytes);
        return new CleaningRules(sizes.TableFileBytes, runBytesMax, options.MarkWordsMax);
    }

    private bool Fits(ValueFile[] run) => run.Sum(static file => file.LiveBytes) <= RoomBytes;

    /// <summary>Returns the number of runs that were left out, because they did not fit on the disk.</summary>
    private int Rewrite(List<ValueFile[]> runs, CancellationToken closing)
    {
        var left = runs.Count;
        foreach (var run in runs.Where(Fits))
        {
            var highest = run.MaxBy(static file => file.Last)!;
            values.Merge(run[0].Table.FirstKey, highest.Table.LastKey);
            closing.ThrowIfCancellationRequested();
            families.RemoveNeedlessMarks(run[0].First, highest.Last);
            left--;
        }

        families.KeepAllValues();
        return left;
    }

    /// <summary>
    /// A crash after a rewrite can leave marks that belong to no file any more. Marks after the last file stay, because
    /// their values are usually in a memory table.
    /// </summary>
    private void RemoveMarksBetween(ValueFile[] files)
    {
        UInt128 gapStart = 0;
        foreach (var file in files)
        {
            if (gapStart < file.First)
                families.RemoveNeedlessMarks(gapStart, file.First - 1);
            gapStart = file.Last + 1;
        }
    }
}
