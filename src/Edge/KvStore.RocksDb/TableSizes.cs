using System.Numerics;

namespace KvStore.RocksDb;

/// <summary>
/// The sizes of a store's memory tables, new files and first sorted level. They grow with the store: large tables pay
/// off only where merges are expensive, and a small store should not hold more in memory than on disk (ADR 0044).
/// </summary>
internal readonly record struct TableSizes(long WriteBufferBytes, long TableFileBytes, long LevelBaseBytes)
{
    /// <summary>
    /// The store's size is divided by this to size a memory table; after rounding, a table is between a sixteenth and
    /// an eighth of the store.
    /// </summary>
    private const int StoreShare = 8;

    /// <summary>
    /// The store is cut into as many files as the limit of open files divided by this; rounding can double that number.
    /// Files should be small, because a merge rewrites each file that it touches (ADR 0079), but few enough to stay
    /// open.
    /// </summary>
    private const int OpenFilesShare = 4;

    /// <summary>
    /// The first sorted level holds at least this many of the smallest tables. Otherwise each table would start a
    /// merge.
    /// </summary>
    private const int LevelTablesMin = 8;

    public static TableSizes For(long fileBytes, RocksStoreOptions options)
    {
        if (options.FirstTableBytes is not { } first)
            return new TableSizes(options.WriteBufferBytes, options.TableFileBytes, options.LevelBaseBytes);
        long PartOfStore(int parts) => Math.Max(first, 1L << BitOperations.Log2((ulong)(fileBytes / parts)));
        var step = PartOfStore(StoreShare);
        var file = Math.Min(PartOfStore(options.OpenFilesMax / OpenFilesShare), options.TableFileBytes);
        // Keep the first level a small part of the store: tombstones wait there until it is full, and the data that
        // they delete stays on disk meanwhile.
        var level = Math.Min(Math.Max(step, LevelTablesMin * first), options.LevelBaseBytes);
        return new TableSizes(Math.Min(step, options.WriteBufferBytes), file, level);
    }

    /// <summary>
    /// True if the wanted sizes are larger than these, or much smaller. Resizing delays a write by several syncs, so it
    /// must not happen after every regular compaction of the store.
    /// </summary>
    public bool ShouldBecome(TableSizes wanted) =>
        IsFar(WriteBufferBytes, wanted.WriteBufferBytes)
        || IsFar(TableFileBytes, wanted.TableFileBytes)
        || IsFar(LevelBaseBytes, wanted.LevelBaseBytes);

    private static bool IsFar(long bytes, long wanted) => wanted > bytes || wanted <= bytes / 4;
}
