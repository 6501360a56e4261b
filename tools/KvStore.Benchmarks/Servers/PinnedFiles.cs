using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Benchmarks;

/// <summary>
/// Keeps the stores below a folder in the page cache, by mapping and locking their files in this process. Some virtual
/// machines evict files while memory is free. etcd then reads its database back one page at a time, and stalls for
/// seconds, as it would not elsewhere. Only root may lock more than a few megabytes. Thread-safe.
/// </summary>
/// <remarks>
/// This isn't ideal: files are known by their paths, so a database that etcd replaces with a snapshot is not pinned.
/// </remarks>
internal sealed class PinnedFiles : IDisposable
{
    private const int OpenReadOnlyCloseOnExec = 0x80000;
    private const int ProtectRead = 0x1;
    private const int MapSharedLocked = 0x2001;
    private const nint MapFailed = -1;

    /// <summary>A new part of a file is unlocked for up to this long, and a deleted file keeps its space.</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(250);

    private readonly DirectoryInfo _folder;
    private readonly Dictionary<string, List<Mapping>> _mappingsByPath = [];
    private readonly ManualResetEventSlim _disposed = new();
    private readonly Thread _thread;

    public PinnedFiles(string folder)
    {
        _folder = new DirectoryInfo(folder);
        _thread = new Thread(Run) { Name = "pin files", IsBackground = true };
        _thread.Start();
    }

    public void Dispose()
    {
        _disposed.Set();
        _thread.Join();
        _disposed.Dispose();
    }

    private void Run()
    {
        while (!_disposed.Wait(_interval))
        {
            try
            {
                var files = _folder.EnumerateFiles("*", SearchOption.AllDirectories).Where(IsOfStore).ToList();
                UnpinAllExcept(files.Select(static file => file.FullName));
                files.ForEach(PinGrowth);
            }
            catch (IOException failed)
            {
                Console.Error.WriteLine($"the stores are no longer locked in the page cache: {failed.Message}");
                break;
            }
        }

        UnpinAllExcept([]);
    }

    /// <summary>True for etcd's database and for RocksDB's tables.</summary>
    private static bool IsOfStore(FileInfo file) => (file.Name == "db" || file.Extension == ".sst") && file.Exists;

    private void UnpinAllExcept(IEnumerable<string> keptPaths)
    {
        foreach (var path in _mappingsByPath.Keys.Except(keptPaths).ToList())
        {
            foreach (var mapping in _mappingsByPath[path])
                _ = Unmap(mapping.Address, mapping.Bytes);
            _mappingsByPath.Remove(path);
        }
    }

    /// <summary>Pins the whole pages that a file has gained.</summary>
    private void PinGrowth(FileInfo file)
    {
        _mappingsByPath.TryAdd(file.FullName, []);
        var mappings = _mappingsByPath[file.FullName];
        var start = mappings.Sum(static mapping => mapping.Bytes);
        var end = file.Length - (file.Length % Environment.SystemPageSize);
        if (end <= start)
            return;

        // .NET's own way to open a file takes a shared flock, which etcd's lock on its database refuses.
        var descriptor = Open(Encoding.UTF8.GetBytes(file.FullName + '\0'), OpenReadOnlyCloseOnExec);
        // The file may have been deleted since it was listed.
        if (descriptor < 0)
            return;
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        var address = Map(address: 0, end - start, ProtectRead, MapSharedLocked, descriptor, start);
        if (address == MapFailed)
            throw new IOException($"{Marshal.GetLastPInvokeErrorMessage()}; locking needs the capability IPC_LOCK");
        mappings.Add(new Mapping(address, end - start));
    }

    [DllImport("libc", EntryPoint = "open")]
    private static extern int Open(byte[] path, int flags);

    [DllImport("libc", EntryPoint = "mmap", SetLastError = true)]
    private static extern nint Map(nint address, long bytes, int protection, int flags, int descriptor, long offset);

    [DllImport("libc", EntryPoint = "munmap")]
    private static extern int Unmap(nint address, long bytes);

    private readonly record struct Mapping(nint Address, long Bytes);
}
