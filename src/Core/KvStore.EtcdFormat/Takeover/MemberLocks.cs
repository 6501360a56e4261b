using KvStore.Node;
using KvStore.Platform;

namespace KvStore.EtcdFormat;

/// <summary>
/// Holds all file locks that a running KvStore or etcd member would hold, so that no member starts while a tool works.
/// It locks only existing files, so it changes nothing and works on damaged data.
/// </summary>
public sealed class MemberLocks : IDisposable
{
    private const string LockName = "/LOCK";

    private readonly List<IDisposable> _held = [];

    private MemberLocks() { }

    /// <exception cref="StorageException"><see cref="StorageFailure.Locked"/>: the member runs.</exception>
    public static MemberLocks Take(IFileSystem files, NodeOptions given)
    {
        var converted = TakeoverFiles.Converted(given);
        var locks = new MemberLocks();
        try
        {
            string[] paths =
            [
                given.WalDirectory + LockName,
                converted.WalDirectory + LockName,
                TakeoverFiles.DatabaseOf(given),
            ];
            foreach (var path in paths)
                locks.Add(files, path, files.Lock);
            // Lock the stores too. That detects a running member whose log is not where the caller thinks.
            foreach (var directory in new[] { given.StoreDirectory, converted.StoreDirectory })
            {
                foreach (var store in files.List(directory))
                    locks.Add(files, $"{directory}/{store}{LockName}", files.LockContents);
            }

            return locks;
        }
        catch
        {
            locks.Dispose();
            throw;
        }
    }

    public static bool AreHeld(IFileSystem files, NodeOptions given)
    {
        try
        {
            Take(files, given).Dispose();
            return false;
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.Locked)
        {
            return true;
        }
    }

    public void Dispose()
    {
        foreach (var held in _held)
            held.Dispose();
        _held.Clear();
    }

    private void Add(IFileSystem files, string path, Func<string, IDisposable> take)
    {
        if (files.Exists(path))
            _held.Add(take(path));
    }
}
