using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>
/// Restores into a missing or empty data directory, whole or not at all. After a failure or a signal, it removes what
/// it has created. After a kill, the next restore does so (<see cref="RestoreLeftovers"/>).
/// </summary>
internal sealed class NewDataDirectory
{
    private readonly OsFileSystem _files = new() { ChecksClose = true };
    private readonly Invocation _call;
    private readonly RestoreTarget _target;
    private readonly NodeOptions _member;
    private readonly RestoreLeftovers _leftovers;

    /// <summary>Throws etcdutl's errors if the target directories are occupied.</summary>
    public NewDataDirectory(Invocation call, RestoreTarget target)
    {
        _call = call;
        _target = target;
        _member = target.Directories;
        _leftovers = new RestoreLeftovers(_member);
        RequireFree();
    }

    /// <summary>Returns the revision of <paramref name="fill"/>, which writes the data to an empty store.</summary>
    public Revision Restore(BootstrapPlan plan, Func<IOrderedStore, Revision> fill)
    {
        var missing = MissingDirectories();
        _files.CreateDirectory(_member.DataDirectory);
        using var held = DirectoryLock.Take(_member.DataDirectory);
        RequireFree();
        if (_leftovers.Exist)
            RemoveEarlierRestore();
        try
        {
            return Write(plan, fill);
        }
        catch
        {
            if (_leftovers.AreRemovable)
                _leftovers.Remove();
            foreach (var directory in missing.Where(path => Directory.Exists(path) && _files.List(path).Count == 0))
                Directory.Delete(directory);
            throw;
        }
    }

    /// <summary>
    /// A directory with only the fence of a refused start counts as empty. The restored member deletes that file.
    /// </summary>
    private static bool IsEmptyDirectory(string path) =>
        Directory.Exists(path) && new OsFileSystem().List(path).All(static name => name == IdentityFile.NameWithoutLog);

    private void RequireFree()
    {
        var occupied = $"data-dir {GoText.Quote(_target.DataDirectory)} not empty or could not be read";
        try
        {
            if (_leftovers.AreRemovable)
                return;
            if (_leftovers.Exist)
                throw Outcome.Refusal(
                    $"a restore to {_member.DataDirectory} or {_leftovers.UnfinishedLog} was interrupted, but they have files that may not be from that restore; "
                        + "move them away, and run this again"
                );
            if (Path.Exists(_member.DataDirectory) && !IsEmptyDirectory(_member.DataDirectory))
                throw CtlException.Failure(occupied);
        }
        catch (Exception failed) when (failed is StorageException or IOException or UnauthorizedAccessException)
        {
            throw CtlException.Failure(occupied);
        }

        if (Path.Exists(_member.WalDirectory))
            throw CtlException.Failure($"wal-dir {GoText.Quote(_target.WalDirectory)} exists");
        if ((_member.StoreDirectory + "/").StartsWith(_member.WalDirectory + "/", StringComparison.Ordinal))
            throw CtlException.BadArguments("--wal-dir must not contain the store; choose a directory of its own");
    }

    /// <summary>The directories that this restore will create above the member's own, the deepest first.</summary>
    private List<string> MissingDirectories()
    {
        var missing = new List<string>();
        foreach (var lowest in new[] { _member.DataDirectory, Path.GetDirectoryName(_member.WalDirectory)! })
        {
            for (var path = lowest; !Path.Exists(path); path = Path.GetDirectoryName(path)!)
                missing.Add(path);
        }

        return [.. missing.OrderByDescending(static path => path.Length)];
    }

    private void RemoveEarlierRestore()
    {
        // A running restore to another data directory may have been given the same --wal-dir.
        var log = _leftovers.UnfinishedLog;
        using var held = Directory.Exists(log) ? DirectoryLock.Take(log) : null;
        _leftovers.Remove();
    }

    private Revision Write(BootstrapPlan plan, Func<IOrderedStore, Revision> fill)
    {
        _leftovers.Mark();
        using var held = DirectoryLock.Take(_leftovers.UnfinishedLog);
        var stores = new RocksOrderedStoreProvider(new RocksStoreOptions());
        var revision = SnapshotRestore.Stage(_files, stores, NoTrace.Instance, fill, plan, _member);
        GiveToOwner();
        _call.Stopping.ThrowIfCancellationRequested();
        if (OsFileSystem.PrepareDataDirectory(_member.DataDirectory) == DirectoryAccess.Open)
            _call.Errors.Write(
                WarningLine.Of(DirectoryWarnings.Open, "data-dir", GoText.ToShown(_target.DataDirectory))
            );
        Commit();
        try
        {
            _leftovers.Unmark();
        }
        catch (StorageException)
        {
            // The restore is complete, and the empty markers do no harm.
        }

        return revision;
    }

    private void Commit()
    {
        // This lock keeps a member from starting while the rename may still be undone. It is the store's and not the
        // log's, because drives of Windows and SMB shares do not rename a folder that has an open file.
        using var held = _files.LockContents(_leftovers.StoreLock);
        try
        {
            SnapshotRestore.Commit(_files, _member);
        }
        catch (StorageException) when (!Directory.Exists(_leftovers.UnfinishedLog))
        {
            _files.Rename(_member.WalDirectory, _leftovers.UnfinishedLog);
            throw;
        }
    }

    /// <summary>
    /// Gives what root has restored into another user's empty directory to that user. A failure only warns, because the
    /// data is complete, and root may lack the right to change owners in a container.
    /// </summary>
    private void GiveToOwner()
    {
        try
        {
            var owner = FileOwner.ForNewFilesIn(_member.DataDirectory);
            owner?.GiveAllUnlessOwned(_member.MemberDirectory);
            owner?.GiveAllUnlessOwned(_leftovers.UnfinishedLog);
        }
        catch (StorageException refused)
        {
            _call.Errors.Write(
                GoText.Of($"warning: {refused.Message}; give the data to the member's user (chown -R)\n")
            );
        }
    }
}
