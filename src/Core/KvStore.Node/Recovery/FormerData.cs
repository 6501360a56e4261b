using System.Linq;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Reads the revision of a member's data that a restore is about to replace. The data may be damaged, and in a dry run
/// its member may be running. It changes no file. One thread.
/// </summary>
/// <param name="files">The member's disk.</param>
/// <param name="options">The member's directories.</param>
/// <param name="openForReading">Opens a store without changing it. Returns null if there is none.</param>
public sealed class FormerData(IFileSystem files, NodeOptions options, Func<string, IOrderedStore?> openForReading)
{
    private readonly UnwrittenFiles _overlay = new(files);
    private readonly UnwrittenStores _stores = new(openForReading);

    /// <summary>
    /// Replays the log only if its entries could pass <paramref name="restored"/>, because a replay loads the index of
    /// all keys.
    /// </summary>
    public FormerRevision RevisionBeside(Revision restored)
    {
        var stored = Revision.Zero;
        try
        {
            var logBytes = LogBytes();
            if (StoppedMember.TryFind(_overlay, _stores, options) is not { } path)
                return new FormerRevision(stored, IsUnreadable: logBytes > 0);
            using (var store = _stores.Open(path))
                stored = StoredRevisions.ReadCurrent(store);
            // Each revision takes more than one byte of the log.
            if (stored.Value + logBytes <= restored.Value)
                return new FormerRevision(stored, IsUnreadable: false);
            using var replayed = RecoveredData.Open(_overlay, _stores, options);
            return new FormerRevision(replayed.Revision, IsUnreadable: false);
        }
        catch (StorageException)
        {
            return new FormerRevision(stored, IsUnreadable: true);
        }
    }

    private long LogBytes() =>
        files
            .List(options.WalDirectory)
            .Where(static name => name.EndsWith(".wal", StringComparison.Ordinal))
            .Sum(name =>
            {
                using var segment = files.OpenForReading($"{options.WalDirectory}/{name}");
                return segment.Length;
            });
}
