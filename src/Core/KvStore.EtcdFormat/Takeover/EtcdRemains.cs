using System.Text;
using KvStore.Node;
using KvStore.Platform;

namespace KvStore.EtcdFormat;

/// <summary>
/// etcd's files in a directory that KvStore has taken over. They are outdated, and no tool may mistake them for the
/// member's data.
/// </summary>
/// <remarks>
/// A text note replaces etcd's database file (ADR 0068), so a copy of that file cannot be restored. The note stays for
/// good. Without a file there, an embedded etcd, which ignores the takeover marker, would start a new member and empty
/// the log's directory. So would a release of KvStore that cannot take over.
/// </remarks>
public static class EtcdRemains
{
    private const string OldName = "db.before-takeover";

    /// <summary>
    /// The prefix that identifies the text note left in place of etcd's database. The rest of the text differs between
    /// releases.
    /// </summary>
    private const string NoteStart = "KvStore has taken over this directory";

    private const string Note =
        NoteStart
        + ", so this file is no database. Take backups with \"kvctl snapshot save\". Do not delete this file.\n";

    /// <summary>True if the file is the note that replaces etcd's database, or a copy of that note.</summary>
    public static bool IsNote(IFile file)
    {
        Span<byte> start = stackalloc byte[NoteStart.Length];
        return Ascii.Equals(start[..file.ReadAt(0, start)], NoteStart);
    }

    public static bool HasNote(IFileSystem files, NodeOptions etcd)
    {
        if (!files.Exists(TakeoverFiles.DatabaseOf(etcd)))
            return false;
        using var file = files.OpenForReading(TakeoverFiles.DatabaseOf(etcd));
        return IsNote(file);
    }

    /// <summary>
    /// True if the path names one of etcd's database files in a directory that any release of KvStore has taken over.
    /// </summary>
    public static bool IsOutdatedDatabase(IFileSystem files, string directory, string name) =>
        (name == "db" || IsLeftInStore(name)) && TakeoverFiles.WasTaken(files, directory);

    /// <summary>True until <see cref="Remove"/> has finished.</summary>
    public static bool Exist(IFileSystem files, NodeOptions etcd) =>
        Paths(files, etcd.StoreDirectory, IsLeftInStore).Count
            + Paths(files, etcd.WalDirectory, IsLeftInLog).Count
            + FailedLogs(files, etcd).Count
        > 0;

    /// <summary>
    /// Renames etcd's database, and writes the note under its old name. Call this again after a crash.
    /// </summary>
    internal static void RetireDatabase(IFileSystem files, NodeOptions etcd)
    {
        SetAside(files, etcd);
        WriteNote(files, etcd);
    }

    /// <returns>The size of the deleted files.</returns>
    internal static long Remove(IFileSystem files, NodeOptions etcd)
    {
        // Delete etcd's database before writing the text note that replaces it: on a full disk, the note needs that
        // space.
        SetAside(files, etcd);
        var bytes = Delete(files, etcd.StoreDirectory, IsLeftInStore);
        WriteNote(files, etcd);
        foreach (var directory in FailedLogs(files, etcd))
        {
            bytes += Delete(files, directory, IsLeftInLog);
            files.DeleteDirectory(directory);
        }

        files.SyncDirectory(etcd.MemberDirectory);
        return bytes + Delete(files, etcd.WalDirectory, IsLeftInLog);
    }

    /// <summary>
    /// Returns the end of the error text that tells the operator how to give up KvStore's data. After removing
    /// KvStore's files, the operator must rename etcd's database back, or delete the text note that replaced it.
    /// </summary>
    internal static string LastStepBack(IFileSystem files, NodeOptions etcd)
    {
        var old = OldDatabaseOf(etcd);
        var database = TakeoverFiles.DatabaseOf(etcd);
        if (files.Exists(old))
            return $", and rename {old} to {database}";
        return HasNote(files, etcd) ? $", and also {database}" : "";
    }

    private static void SetAside(IFileSystem files, NodeOptions etcd)
    {
        if (!files.Exists(TakeoverFiles.DatabaseOf(etcd)) || HasNote(files, etcd))
            return;
        files.Rename(TakeoverFiles.DatabaseOf(etcd), OldDatabaseOf(etcd));
        files.SyncDirectory(etcd.StoreDirectory);
    }

    private static void WriteNote(IFileSystem files, NodeOptions etcd)
    {
        var database = TakeoverFiles.DatabaseOf(etcd);
        if (!files.Exists(database))
        {
            TakeoverFiles.Write(files, database + ".new", Note);
            files.Rename(database + ".new", database);
        }

        files.SyncDirectory(etcd.StoreDirectory);
    }

    private static string OldDatabaseOf(NodeOptions etcd) => $"{etcd.StoreDirectory}/{OldName}";

    /// <summary>
    /// True for etcd's files in its snap directory, except "db". "db.tmp…" is left by an interrupted defragmentation,
    /// and "tmp…" by a partly received snapshot.
    /// </summary>
    private static bool IsLeftInStore(string name) =>
        name == OldName
        || Starts(name, "db.tmp")
        || Starts(name, "tmp")
        || Ends(name, ".snap")
        || Ends(name, ".snap.db")
        || Ends(name, ".snap.broken");

    private static bool IsLeftInLog(string name) =>
        Ends(name, ".wal") || Ends(name, ".wal.broken") || Ends(name, ".tmp");

    /// <summary>The directories of logs that etcd could not finish creating.</summary>
    private static List<string> FailedLogs(IFileSystem files, NodeOptions etcd) =>
        Paths(files, etcd.MemberDirectory, static name => name == "wal.tmp" || Starts(name, "wal.broken."))
            .FindAll(path => !files.Exists(TakeoverFiles.ConvertedLog(path)));

    private static List<string> Paths(IFileSystem files, string directory, Predicate<string> isLeft) =>
        new List<string>(files.List(directory)).FindAll(isLeft).ConvertAll(name => $"{directory}/{name}");

    private static long Delete(IFileSystem files, string directory, Predicate<string> isLeft)
    {
        var bytes = 0L;
        foreach (var path in Paths(files, directory, isLeft))
        {
            using (var file = files.OpenForReading(path))
                bytes += file.Length;
            files.Delete(path);
        }

        files.SyncDirectory(directory);
        return bytes;
    }

    private static bool Starts(string name, string start) => name.StartsWith(start, StringComparison.Ordinal);

    private static bool Ends(string name, string end) => name.EndsWith(end, StringComparison.Ordinal);
}
