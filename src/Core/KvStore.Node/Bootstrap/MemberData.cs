using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>Checks a member's directories before any of them is opened for writing.</summary>
/// <remarks>
/// The log is always durable before the store's catalog is created: when a cluster starts, when a member joins, and
/// when a snapshot is restored. So a catalog without a log means that the log was lost, since no crash can cause this.
/// If the member started anew, it would forget its votes and the writes that it acknowledged.
/// </remarks>
public static class MemberData
{
    /// <summary>
    /// The suffix that the log's directory has during a restore, until the log records the snapshot's index. Without
    /// the suffix, the unfinished log would look like that of a new member without data.
    /// </summary>
    public const string UnfinishedLog = ".part";

    /// <summary>
    /// True if the member has run here before. It then continues with its log and needs no bootstrap information.
    /// May open the store to read its last entry. Writes nothing, and the directories need not exist.
    /// </summary>
    /// <exception cref="StorageException">
    /// The log is missing but the store exists, or restoring a snapshot was interrupted.
    /// </exception>
    public static bool HasLog(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options) =>
        HasLog(files, options, () => Describe(files, stores, options));

    /// <summary>True if the member has run here before. Unlike the other overload, it never opens the store.</summary>
    public static bool HasLog(IFileSystem files, NodeOptions options) => HasLog(files, options, static () => "data");

    private static string Describe(IFileSystem files, IOrderedStoreProvider stores, NodeOptions options)
    {
        try
        {
            using var store = stores.OpenForReading(StoreCatalog.Find(files, stores, options.StoreDirectory)!);
            return store is null ? "data" : $"data up to entry {MetaRecords.ReadConsistent(store).Index}";
        }
        catch (StorageException)
        {
            // The missing log is the reason to report, even if the store is damaged, too.
            return "data";
        }
    }

    private static bool HasLog(IFileSystem files, NodeOptions options, Func<string> describeStore)
    {
        if (WriteAheadLog.Exists(files, options.WalDirectory))
            return true;
        if (files.Exists(options.WalDirectory + UnfinishedLog))
        {
            throw new StorageException(
                StorageFailure.NotFound,
                $"{options.WalDirectory}{UnfinishedLog}: restoring a snapshot was interrupted; move the data directory away and run the restore again"
            );
        }

        if (!files.Exists(StoreCatalog.FileOf(options.StoreDirectory)))
            return false;
        var newest = WriteAheadLog.NewestSegmentOf(files, options.WalDirectory);
        throw new StorageException(
            StorageFailure.NotFound,
            $"{options.WalDirectory}: the log is missing, but the store in {options.StoreDirectory} has {describeStore()}: "
                + (newest is null ? "later entries are lost; " : $"later entries are lost with {newest}; ")
                + "put the log back (is its disk mounted?), or "
                + Remedies.Rejoin
        );
    }
}
