using System.Text;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.EtcdFormat;

/// <summary>
/// Decides whether a data directory belongs to etcd or KvStore, and performs the takeover: the switch from etcd's files
/// to KvStore's converted copy (ADR 0040). The member's data is never moved, so no crash leaves a mixture of the two.
/// </summary>
/// <remarks>
/// <code>
/// proxy                      the marker; etcd refuses a directory that has this name beside "member"
/// member/snap/db, *.snap     etcd's; after the marker, EtcdRemains has the rules
/// member/snap/kvstore/       the store, and the files "taken", "copied" and "compared"
/// member/wal/*.wal           etcd's; or in --wal-dir
/// member/wal/kvstore/        the log, and the file "taken"
/// </code>
/// T-1: without the marker, etcd's files are the member's data. Each start converts them again, because etcd may have
///   run since.
/// T-2: the marker is durable before the member votes, appends or acknowledges a snapshot (<c>FirstPromise</c>).
/// T-3: the files "taken" follow the marker. If somebody deletes the marker, they keep T-1 from discarding newer data.
/// </remarks>
public static class TakeoverFiles
{
    private const string Subdirectory = "/kvstore";

    private const string MarkerText =
        "KvStore has taken over this directory. This file keeps etcd from starting on its outdated data: do not delete it.\n";

    public static NodeOptions Converted(NodeOptions etcd) =>
        etcd with
        {
            WalDirectory = ConvertedLog(etcd.WalDirectory),
            StoreDirectory = etcd.StoreDirectory + Subdirectory,
        };

    public static string ConvertedLog(string walDirectory) => walDirectory + Subdirectory;

    /// <summary>
    /// The directories that a starting member uses. Call this after <see cref="Find"/>, and after any conversion.
    /// </summary>
    public static NodeOptions InUse(IFileSystem files, NodeOptions given) =>
        IsTakenOver(files, given) || (HasStore(files, Converted(given)) && !HasStore(files, given))
            ? Converted(given)
            : given;

    /// <summary>Finds out whether etcd or KvStore owns the data directory. Changes nothing.</summary>
    /// <exception cref="StorageException">
    /// Parts are missing, or belong to different members. The message has the remedy.
    /// </exception>
    public static DirectoryOwner Find(IFileSystem files, NodeOptions given)
    {
        var own = Converted(given);
        var marker = MarkerOf(given);
        var database = DatabaseOf(given);
        var hasMarker = files.Exists(marker);
        var wasTaken = files.Exists(TakenIn(own.StoreDirectory)) || files.Exists(TakenIn(own.WalDirectory));
        if (IsTakenOver(files, given))
        {
            if (hasMarker || !EtcdLog.Exists(files, given.WalDirectory))
                return DirectoryOwner.TakenOver;

            throw Refuse(
                $"KvStore had taken over {given.DataDirectory}, but {marker} was deleted, so etcd may have run since. To continue with KvStore's data, "
                    + $"create that file again. To continue with etcd's and lose what KvStore wrote, move {own.StoreDirectory} and {own.WalDirectory} away"
                    + EtcdRemains.LastStepBack(files, given)
            );
        }

        var hasEtcdLog = EtcdLog.Exists(files, given.WalDirectory);
        // Ignore etcd's database if a KvStore store is next to it: etcd leaves an empty database there if it is started
        // in KvStore's directory by mistake.
        var hasDatabase = files.Exists(database) && !HasStore(files, given);
        if (
            wasTaken
            || (hasMarker && (hasEtcdLog || hasDatabase))
            || (hasDatabase && EtcdRemains.HasNote(files, given))
        )
        {
            throw Refuse(
                $"KvStore had taken over from etcd here, but its store {own.StoreDirectory} is missing; put it back (is its disk mounted?). "
                    + $"To continue without what KvStore wrote, move {marker}, {own.StoreDirectory} and {own.WalDirectory} away"
                    + EtcdRemains.LastStepBack(files, given)
            );
        }

        return (hasEtcdLog, hasDatabase) switch
        {
            (true, true) => DirectoryOwner.Etcd,
            (false, false) when HasStore(files, own) && !HasStore(files, given) => throw Refuse(
                $"etcd's files in {given.DataDirectory} were deleted before KvStore took over; "
                    + $"to continue with their conversion, create the file {marker}"
            ),
            (false, false) => DirectoryOwner.KvStore,
            (true, false) => throw Refuse(
                $"{given.WalDirectory} has a log of etcd, but {given.DataDirectory} has no database of etcd; give --data-dir and --wal-dir as etcd had them"
            ),
            (false, true) => throw Refuse(
                $"{database} is a database of etcd, but {given.WalDirectory} has no log of etcd; give --wal-dir as etcd had it. "
                    + $"If the log is lost, run \"kvctl snapshot restore {database} --skip-hash-check --data-dir NEW\""
            ),
        };
    }

    /// <summary>True if the member's data is in <see cref="Converted"/>.</summary>
    public static bool IsTakenOver(IFileSystem files, NodeOptions given)
    {
        var own = Converted(given);
        return HasStore(files, own) && (files.Exists(MarkerOf(given)) || files.Exists(TakenIn(own.StoreDirectory)));
    }

    /// <summary>
    /// Makes a complete conversion the member's data, durably. Call this again at each start: a crash may have
    /// interrupted it.
    /// </summary>
    public static void Take(IFileSystem files, NodeOptions etcd)
    {
        var own = Converted(etcd);
        if (!HasStore(files, own))
            throw Refuse(
                $"the converted store {own.StoreDirectory} is missing, so etcd's files stay the member's data; start again to convert them"
            );
        Ensure(files, MarkerOf(etcd), etcd.DataDirectory);
        Ensure(files, TakenIn(own.StoreDirectory), own.StoreDirectory);
        // A missing log is reported later, when the member opens its data.
        if (files.Exists(own.WalDirectory))
            Ensure(files, TakenIn(own.WalDirectory), own.WalDirectory);
        EtcdRemains.RetireDatabase(files, etcd);
    }

    /// <summary>
    /// True if the member was converted from etcd, and has not yet verified that a majority has the same state.
    /// </summary>
    public static bool IsUncompared(IFileSystem files, NodeOptions given) =>
        IsConverted(files, given) && !files.Exists(ComparedOf(given));

    /// <summary>
    /// True if the member's state comes from another member, not from its own etcd data: it joined later, or installed
    /// a snapshot before comparing its converted state with the others'.
    /// </summary>
    public static bool IsCopy(IFileSystem files, NodeOptions given) =>
        !IsConverted(files, given) || files.Exists(CopiedOf(given));

    /// <summary>
    /// Records that the member's state is copied from another member, if it is converted and not compared yet. Call
    /// this before a snapshot is installed. The file "copied" stays after this member has compared its state, because
    /// another member may compare later.
    /// </summary>
    public static void MarkCopied(IFileSystem files, NodeOptions given)
    {
        if (IsUncompared(files, given))
            Ensure(files, CopiedOf(given), Converted(given).StoreDirectory);
    }

    public static void MarkCompared(IFileSystem files, NodeOptions etcd) =>
        Ensure(files, ComparedOf(etcd), Converted(etcd).StoreDirectory);

    /// <summary>
    /// True if etcd's files are still there and <see cref="RemoveEtcdFiles"/> would succeed in deleting them. Valid
    /// only for a member that has started.
    /// </summary>
    public static bool CanRemoveEtcdFiles(IFileSystem files, NodeOptions given) =>
        IsTakenOver(files, given) && !IsUncompared(files, given) && EtcdRemains.Exist(files, given);

    /// <summary>
    /// Deletes etcd's database, snapshots and log. The member may run meanwhile. After a crash, call it again.
    /// </summary>
    /// <returns>The size of the deleted files.</returns>
    /// <exception cref="StorageException">They are still needed, or the directories are not the member's.</exception>
    public static long RemoveEtcdFiles(IFileSystem files, NodeOptions etcd)
    {
        if (Find(files, etcd) is var owner and not DirectoryOwner.TakenOver)
        {
            throw Refuse(
                owner == DirectoryOwner.Etcd
                    ? $"KvStore has not taken over {etcd.DataDirectory} yet, so etcd's files are still the member's data"
                    : $"{etcd.DataDirectory} is not a directory that KvStore has taken over from etcd"
            );
        }

        if (!Wal.WriteAheadLog.Exists(files, Converted(etcd).WalDirectory))
            throw Refuse(
                $"{etcd.WalDirectory} is not this member's log directory; give --wal-dir as the member has it"
            );
        if (IsUncompared(files, etcd))
        {
            throw Refuse(
                "this member has not yet found that a majority has the same state, so etcd's files may still be needed; "
                    + "wait until it logs \"compared the state after the takeover\""
            );
        }

        // Sync the takeover marker first: the process that created it may have ended before it was durable.
        files.SyncDirectory(etcd.DataDirectory);
        return EtcdRemains.Remove(files, etcd);
    }

    /// <summary>
    /// The path of the takeover marker: the only file of a takeover outside the directories of the log and the store.
    /// </summary>
    public static string MarkerOf(NodeOptions etcd) => etcd.DataDirectory + "/proxy";

    public static string DatabaseOf(NodeOptions etcd) => etcd.StoreDirectory + "/db";

    /// <summary>
    /// True if KvStore has taken over, for a caller that knows only the directory of etcd's database.
    /// </summary>
    internal static bool WasTaken(IFileSystem files, string storeDirectory) =>
        files.Exists(TakenIn(storeDirectory + Subdirectory));

    internal static void Write(IFileSystem files, string path, string text)
    {
        using var file = files.Create(path);
        file.WriteAt(0, Encoding.ASCII.GetBytes(text));
        file.Sync();
    }

    private static bool HasStore(IFileSystem files, NodeOptions options) =>
        files.Exists(StoreCatalog.FileOf(options.StoreDirectory));

    private static bool IsConverted(IFileSystem files, NodeOptions given) =>
        InUse(files, given).StoreDirectory != given.StoreDirectory;

    private static string ComparedOf(NodeOptions etcd) => Converted(etcd).StoreDirectory + "/compared";

    private static string CopiedOf(NodeOptions etcd) => Converted(etcd).StoreDirectory + "/copied";

    private static string TakenIn(string directory) => directory + "/taken";

    private static void Ensure(IFileSystem files, string path, string directory)
    {
        if (!files.Exists(path))
            Write(files, path, MarkerText);
        files.SyncDirectory(directory);
    }

    private static StorageException Refuse(string reasonAndRemedy) => new(StorageFailure.NotFound, reasonAndRemedy);
}

public enum DirectoryOwner
{
    /// <summary>The directory is empty, or KvStore has created it.</summary>
    KvStore = 0,

    /// <summary>
    /// etcd can still start on the directory. A converted copy may exist, but is not the member's data yet.
    /// </summary>
    Etcd,

    /// <summary>A converted member has taken part in its cluster, so etcd's files are outdated.</summary>
    TakenOver,
}
