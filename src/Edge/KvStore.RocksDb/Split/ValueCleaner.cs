using KvStore.Platform;

namespace KvStore.RocksDb;

/// <summary>
/// Gives the space of dead values back: it rewrites the files that the <see cref="CleaningRules"/> choose, and then
/// removes their marks. A file without a live value leaves no new file. One thread at a time.
/// </summary>
internal sealed class ValueCleaner(
    SplitFamilies families,
    DatabaseHandle database,
    string directory,
    RocksStoreOptions options
)
{
    private const string NoRoom = "not enough disk space to rewrite a file of the store, or too few free inodes";

    /// <summary>The time within which the space of removed files usually comes back.</summary>
    private static readonly TimeSpan _releaseTime = TimeSpan.FromSeconds(1);

    private readonly ValueFiles _files = new(families, database.Values);
    private long _deadBytes;
    private bool _hasRemovedFiles;

    /// <summary>The disk space of the dead values, as last counted. Any thread.</summary>
    public long DeadBytes => Volatile.Read(ref _deadBytes);

    /// <summary>
    /// How much of the old files one pass reads: a quarter of what a small cloud volume delivers during
    /// the pause between two passes, and less in a small memory budget.
    /// </summary>
    private long OldBytesPerPass => options.TableFileBytes / 2;

    /// <summary>
    /// Rewrites the files that are due and fit on the disk. Returns true if another pass should follow.
    /// </summary>
    public bool CleanDue(CancellationToken closing)
    {
        var files = _files.Measure(OldBytesPerPass, closing);
        PublishDeadBytes(files);
        RemoveMarksBetween(files);
        var room = new CleaningRoom(database.Values, directory, options);
        var tablesBytes = database.Tables.Property("rocksdb.live-sst-files-size\0"u8);
        var runs = RulesFor(files, room).Due(files, tablesBytes);
        runs.RemoveAll(run => run.Any(_files.IsUnreadable));
        if (runs.Any(room.Fits))
        {
            families.FlushMarks();
            Rewrite(runs, room, closing);
            return true;
        }

        if (runs.Count > 0)
            options.Cleaned?.Invoke(new StoreCleaning(CleaningResult.Postponed, NoRoom));
        return files.Any(_files.NeedsCounting);
    }

    /// <summary>A file that could not be read is left alone until this call. Any thread.</summary>
    public void RetryUnreadableFiles() => _files.ForgetUnreadable();

    /// <summary>Removes every value that was deleted before this call.</summary>
    public void CleanAll(CancellationToken closing)
    {
        families.FlushMarks();
        var files = _files.List();
        RemoveMarksBetween(files);
        var room = new CleaningRoom(database.Values, directory, options);
        var left = Rewrite(RulesFor(files, room).All(files), room, closing);
        while (left.Count > 0)
        {
            // The files that were left out may fit once they are counted, or in the space that the others have freed.
            var names = left.SelectMany(static run => run).Select(static file => file.Table.Name).ToHashSet();
            files = _files.Measure(oldBytesMax: long.MaxValue, closing);
            AwaitFreedSpace(closing);
            room = new CleaningRoom(database.Values, directory, options);
            var runs = RulesFor(files, room).Runs(files, file => names.Contains(file.Table.Name));
            families.FlushMarks();
            left = Rewrite(runs, room, closing);
            if (left.Count > 0 && left.Count == runs.Count)
                throw new StorageException(StorageFailure.NoSpace, NoRoom);
        }
    }

    /// <summary>Gives the disk time to free the files that were removed since the last call.</summary>
    public void AwaitFreedSpace(CancellationToken closing)
    {
        if (_hasRemovedFiles)
            closing.WaitHandle.WaitOne(_releaseTime);
        _hasRemovedFiles = false;
        closing.ThrowIfCancellationRequested();
    }

    private CleaningRules RulesFor(ValueFile[] files, CleaningRoom room)
    {
        var sizes = TableSizes.For(files.Sum(static file => file.Bytes), options);
        return new CleaningRules(sizes.TableFileBytes, room.RunBytesMax, options.MarkWordsMax);
    }

    /// <summary>Returns the runs that were left out, because they did not fit on the disk.</summary>
    private List<ValueFile[]> Rewrite(List<ValueFile[]> runs, CleaningRoom room, CancellationToken closing)
    {
        var left = new List<ValueFile[]>();
        foreach (var run in runs)
        {
            if (room.Fits(run))
                Rewrite(run, closing);
            else
                left.Add(run);
        }

        families.KeepAllValues();
        PublishDeadBytes(_files.List());
        return left;
    }

    private void Rewrite(ValueFile[] run, CancellationToken closing)
    {
        foreach (var file in run)
            _files.RequireReadable(file, closing);
        var highest = run.MaxBy(static file => file.Last)!;
        database.Values.Merge(run[0].Table.FirstKey, highest.Table.LastKey);
        closing.ThrowIfCancellationRequested();
        _hasRemovedFiles = true;
        families.RemoveNeedlessMarks(run[0].First, highest.Last);
        options.Cleaned?.Invoke(new StoreCleaning(CleaningResult.Done, Problem: null));
    }

    private void PublishDeadBytes(ValueFile[] files) =>
        Volatile.Write(ref _deadBytes, files.Sum(static file => file.DeadBytes));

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
