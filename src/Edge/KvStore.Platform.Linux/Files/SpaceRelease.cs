using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// Frees the space of large removed files in steps, by keeping them open and truncating them. With the mount option
/// "discard", a journal commit reports all freed blocks to the disk, and syncs wait meanwhile: 30 to 90 ms per table of
/// 64 MiB (ext4 on a virtual disk), and a merge removes several at once. Does nothing without that option.
/// </summary>
/// <remarks>
/// The store and the log close their files before they remove them. A removed file that is still open was deleted by
/// mistake, and may be the last copy of its keys, so it is never truncated (DAMAGE-2).
/// </remarks>
public sealed class SpaceRelease : IDisposable
{
    /// <summary>The bytes that one truncation frees; it delays a sync by less than a few milliseconds.</summary>
    private const long StepBytes = 8L << 20;

    /// <summary>Smaller files are freed as usual. Full table files are larger, and a merge removes many.</summary>
    private const long HeldBytesMin = 2L << 20;

    /// <summary>
    /// The pause between two truncations, so that up to 400 MB are freed per second. For comparison, freeing as much
    /// within 150 ms delays every read by 120 ms.
    /// </summary>
    private static readonly TimeSpan _stepPause = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// If more removed bytes than this wait, the pauses get shorter, because loading a store can remove files faster
    /// than their space is freed.
    /// </summary>
    private const long UnhurriedBytesMax = 1L << 30;

    /// <summary>The space of further removed files is freed at once, so that they cannot fill the disk.</summary>
    private const long WaitingBytesMax = 2L << 30;

    /// <summary>
    /// Time between two checks of the directories. Shorter than the life of a RocksDB table file, so none is missed.
    /// </summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The longest that a new RocksDB table file keeps growing, even on a slow disk. Log segments are preallocated.
    /// </summary>
    private static readonly TimeSpan _growthMax = TimeSpan.FromSeconds(10);

    private static readonly EnumerationOptions _everything = new() { RecurseSubdirectories = true };

    private readonly string[] _directories;
    private readonly int _filesMax;
    private readonly Dictionary<string, SafeFileHandle> _held = new(StringComparer.Ordinal);
    private readonly Queue<SafeFileHandle> _removed = new();
    private readonly Dictionary<string, DateTime> _changed = new(StringComparer.Ordinal);
    private readonly Lock _running = new();
    private readonly WakeSignal _stopped = new();

    /// <summary>
    /// Keeps at most <paramref name="filesMax"/> files below these directories open, removed ones included, each with a
    /// descriptor. The system frees other files as usual.
    /// </summary>
    internal SpaceRelease(IEnumerable<string> directories, int filesMax)
    {
        _directories = [.. directories];
        _filesMax = filesMax;
    }

    /// <inheritdoc cref="SpaceRelease(IEnumerable{string}, int)"/>
    /// <remarks>Returns null if no directory is on a disk that needs this.</remarks>
    public static SpaceRelease? For(IEnumerable<string> directories, int filesMax)
    {
        string[] discarding = [.. directories.Where(MountFacts.Discards)];
        return discarding.Length > 0 ? new SpaceRelease(discarding, filesMax) : null;
    }

    /// <summary>Frees space on the calling thread until the token is cancelled. Safe to run again.</summary>
    public void Run(CancellationToken stopping)
    {
        using var waking = stopping.Register(_stopped.Set);
        lock (_running)
            ReleaseUntilStopped();
    }

    /// <summary>Waits until <see cref="Run"/> has returned. Cancel its token first.</summary>
    public void Dispose()
    {
        lock (_running)
        {
            foreach (var file in _held.Values.Concat(_removed))
                file.Dispose();
        }
    }

    /// <summary>Opens new files, and finds the open files that were removed.</summary>
    internal void Poll()
    {
        foreach (var (path, file) in _held)
        {
            // Each backup gives the store's files a second name for a while. The descriptor must go with that name.
            var hasThisName = File.Exists(path);
            var links = Libc.FactsOf(file)?.Links;
            if (links > 0 && hasThisName)
                continue;
            _held.Remove(path);
            if (links == 0)
                _removed.Enqueue(file);
            else
                file.Dispose();
        }

        var excessBytes = WaitingBytes() - WaitingBytesMax;
        while (excessBytes > 0 && _removed.TryDequeue(out var oldest))
        {
            excessBytes -= RandomAccess.GetLength(oldest);
            oldest.Dispose();
        }

        foreach (var directory in _directories)
            Hold(directory);
    }

    /// <summary>
    /// Frees some space by truncating the oldest removed file, or closing it. False if there is nothing to free.
    /// </summary>
    internal bool Step()
    {
        if (!_removed.TryPeek(out var file))
            return false;
        // Some file systems cannot say whether a file is open, so a deleted directory protects its files, too.
        if (_directories.Any(IsDeleted) || IsOpenElsewhere(file) || !TryShorten(file))
            _removed.Dequeue().Dispose();
        return true;
    }

    /// <summary>The kernel grants a write lease only to the sole opener of a file (fcntl(2)).</summary>
    private static bool IsOpenElsewhere(SafeFileHandle file)
    {
        const int SetLease = 1024;
        const int WriteLease = 1;
        const int NoLease = 2;
        if (Libc.Control(file, SetLease, WriteLease) != 0)
            return Marshal.GetLastPInvokeError() == Libc.ErrorTryAgain;
        _ = Libc.Control(file, SetLease, NoLease);
        return false;
    }

    /// <summary>A pinned directory can still be opened after its deletion, but has no name left.</summary>
    private static bool IsDeleted(string directory)
    {
        using var handle = TryOpen(directory);
        return handle is null || Libc.FactsOf(handle)?.Links == 0;
    }

    /// <summary>
    /// False if the file is empty or cannot be truncated. The system frees the remaining space when the file is closed.
    /// </summary>
    private static bool TryShorten(SafeFileHandle file)
    {
        try
        {
            var left = RandomAccess.GetLength(file) - StepBytes;
            RandomAccess.SetLength(file, Math.Max(0, left));
            return left > 0;
        }
        catch (IOException)
        {
            return false;
        }
    }

    private long WaitingBytes() => _removed.Sum(RandomAccess.GetLength);

    private void ReleaseUntilStopped()
    {
        long? polled = null;
        var pause = TimeSpan.Zero;
        while (!_stopped.Wait(pause))
        {
            try
            {
                if (polled is null || Stopwatch.GetElapsedTime(polled.Value) >= _pollInterval)
                {
                    if (MayFindMore())
                        Poll();
                    polled = Stopwatch.GetTimestamp();
                }

                pause = Step() ? _stepPause / Math.Max(1, (double)WaitingBytes() / UnhurriedBytesMax) : _pollInterval;
            }
            catch (Exception exception)
                when (exception is IOException or UnauthorizedAccessException or NotSupportedException)
            {
                // A directory was removed while it was read. Files that are not open here are freed by the system as
                // usual.
                pause = _pollInterval;
            }
        }
    }

    /// <summary>
    /// Whether files may have been added or removed, or new ones may still grow. Checks the directories' modification
    /// times, which is faster than listing them.
    /// </summary>
    internal bool MayFindMore()
    {
        var grown = DateTime.UtcNow - _growthMax;
        bool IsSettled(KeyValuePair<string, DateTime> directory) =>
            directory.Value < grown && ChangeTimeOf(directory.Key) == directory.Value;
        if (_changed.Count > 0 && _changed.All(IsSettled))
            return false;
        _changed.Clear();
        foreach (var directory in _directories.Where(Directory.Exists))
        {
            foreach (var place in Directory.EnumerateDirectories(directory, "*", _everything).Prepend(directory))
                _changed[place] = ChangeTimeOf(place);
        }

        return true;
    }

    /// <summary>
    /// Reads the time from the opened directory, because the path of a pinned directory is a link in /proc, which has a
    /// time of its own.
    /// </summary>
    private static DateTime ChangeTimeOf(string directory)
    {
        using var handle = TryOpen(directory);
        return handle is null ? DateTime.MinValue : File.GetLastWriteTimeUtc(handle);
    }

    private static SafeFileHandle? TryOpen(string directory)
    {
        var descriptor = Libc.Open(directory, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        return descriptor < 0 ? null : new SafeFileHandle(descriptor, ownsHandle: true);
    }

    private void Hold(string directory)
    {
        if (!Directory.Exists(directory))
            return;
        foreach (var file in new DirectoryInfo(directory).EnumerateFiles("*", _everything))
        {
            if (_held.Count + _removed.Count >= _filesMax)
                return;
            if (_held.ContainsKey(file.FullName) || !file.Exists || file.Length < HeldBytesMin)
                continue;
            var descriptor = Libc.Open(file.FullName, Libc.OpenReadWrite | Libc.OpenCloseOnExec, 0);
            if (descriptor >= 0)
                _held.Add(file.FullName, new SafeFileHandle(descriptor, ownsHandle: true));
        }
    }
}
