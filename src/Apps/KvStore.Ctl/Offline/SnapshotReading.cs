using KvStore.EtcdFormat;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>Opens a snapshot for a command. A file or disk error ends the program with a one-line message.</summary>
internal static class SnapshotReading
{
    private const string Remedy = "take backups with `kvctl snapshot save`";

    /// <summary>Opens the snapshot of the first argument for `read`, which only reads. Shows the progress.</summary>
    public static T WithProgress<T>(Invocation call, string act, Func<SnapshotSource, T> read) =>
        With(call, call.Arguments[0], act, (source, file) => call.Progress.While(() => read(source), file.Progress));

    /// <summary>
    /// Opens a snapshot for `read`, which also gets the file that counts the bytes read. After a signal, each read
    /// throws. `act` is the operation that etcdutl names if the file is missing: `open` or `stat`.
    /// </summary>
    public static T With<T>(Invocation call, string path, string act, Func<SnapshotSource, ReadOnlyFile, T> read)
    {
        var name = GoText.ToFilePath(path);
        try
        {
            if (Directory.Exists(name))
                throw CtlException.Failure(
                    $"{act} {path}: is a directory; give a snapshot's file, which `kvctl snapshot save` makes"
                );
            if (!File.Exists(name))
                throw CtlException.Failure($"{act} {path}: no such file or directory");
            using var file = new ReadOnlyFile(name) { Stopping = call.Stopping };
            RefuseRemainsOfEtcd(file, name, path);
            if (RestoreFile.IsOne(file))
                throw CtlException.Failure($"{path} is not a snapshot, but a file for \"kvctl member restore\"");
            try
            {
                return read(SnapshotSource.Open(file, name), file);
            }
            catch (StorageException unreadable)
                when (unreadable.Failure == StorageFailure.Corrupt && AlteredSnapshot.CauseOf(file) is { } cause)
            {
                throw CtlException.Failure($"{path} {cause}");
            }
        }
        catch (StorageException failed)
        {
            throw CtlException.Failure(GoText.Of(failed.Message));
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            // If the file is etcd's outdated database, locked by a running member, report that instead of the I/O
            // error.
            RefuseOutdatedDatabase(name, path);
            throw CtlException.Failure(GoText.Of(failed.Message));
        }
    }

    /// <summary>
    /// Checks the snapshot's hash with a readable error, for commands that etcdutl lacks. etcdutl's error has only the
    /// bytes of both hashes.
    /// </summary>
    public static void CheckSum(SnapshotSource source, string path, string remedy)
    {
        try
        {
            source.CheckSum();
        }
        catch (StorageException)
        {
            throw new StorageException(
                StorageFailure.Corrupt,
                $"{GoText.ToUnicode(path)} is damaged: its SHA-256 {(source.HasSum ? "does not match" : "is missing")}; {remedy}"
            );
        }
    }

    private static void RefuseRemainsOfEtcd(ReadOnlyFile file, string name, string path)
    {
        if (EtcdRemains.IsNote(file))
            throw CtlException.Failure(
                $"{path} has no data: it is the note that replaces etcd's member/snap/db after a takeover; {Remedy}"
            );
        RefuseOutdatedDatabase(name, path);
    }

    private static void RefuseOutdatedDatabase(string name, string path)
    {
        var target = File.ResolveLinkTarget(Path.GetFullPath(name), returnFinalTarget: true)?.FullName
            ?? Path.GetFullPath(name);
        if (
            EtcdRemains.IsOutdatedDatabase(new OsFileSystem(), Path.GetDirectoryName(target)!, Path.GetFileName(target))
        )
            throw CtlException.Failure(
                $"{path} is outdated: it lacks all writes since the takeover from etcd; {Remedy}. To use the old data anyway, copy the file elsewhere"
            );
    }
}
