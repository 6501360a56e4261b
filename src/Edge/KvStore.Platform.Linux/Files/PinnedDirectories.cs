using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Platform.Linux;

/// <summary>
/// Keeps paths leading into the directories that a member has opened, even if these are moved or deleted, and other
/// directories get their names. A pinned directory is reached through its descriptor in /proc, because RocksDB takes
/// only paths. One thread pins; any thread resolves.
/// </summary>
/// <remarks>
/// The descriptors stay open until the process ends. The number of a closed one would be used again, and a late write
/// would then reach another directory. So a member that starts again within its process gets the same descriptors, as
/// long as the names lead to the same directories.
/// </remarks>
public sealed partial class PinnedDirectories
{
    private const string Descriptors = "/proc/self/fd/";

    /// <summary>The descriptor that this process has last opened for each name.</summary>
    private static readonly ConcurrentDictionary<string, int> _opened = new(StringComparer.Ordinal);

    /// <summary>The longest name comes first, so that a path resolves to its innermost pinned directory.</summary>
    private volatile (string Name, string Descriptor)[] _pins = [];

    /// <summary>Pins an existing directory. Does nothing on a system without /proc.</summary>
    /// <exception cref="StorageException">The directory cannot be opened.</exception>
    public void Pin(string directory)
    {
        if (!Directory.Exists(Descriptors))
            return;
        var descriptor = DescriptorOf(directory);
        var pin = (Name: directory, Descriptor: FormattableString.Invariant($"{Descriptors}{descriptor}"));
        _pins = [.. _pins.Append(pin).OrderByDescending(static known => known.Name.Length)];
    }

    /// <summary>The path to give to the system. A path outside all pinned directories stays as it is.</summary>
    public string Resolve(string path)
    {
        foreach (var (name, descriptor) in _pins)
        {
            if (path == name || path.StartsWith(name + "/", StringComparison.Ordinal))
                return descriptor + path[name.Length..];
        }

        return path;
    }

    /// <summary>Replaces the descriptors in a message with the present names of their directories.</summary>
    public static string WithNames(string message) =>
        DescriptorPath().Replace(message, static path => new FileInfo(path.Value).LinkTarget ?? path.Value);

    private static int DescriptorOf(string directory)
    {
        if (_opened.TryGetValue(directory, out var earlier))
        {
            using var handle = new SafeFileHandle(earlier, ownsHandle: false);
            if (Libc.IsSameFile(handle, directory))
                return earlier;
        }

        var descriptor = Libc.Open(directory, Libc.OpenReadOnly | Libc.OpenCloseOnExec, 0);
        if (descriptor < 0)
            throw StorageErrors.OfLastCall("open directory", directory);
        _opened[directory] = descriptor;
        return descriptor;
    }

    [GeneratedRegex(Descriptors + "[0-9]+")]
    private static partial Regex DescriptorPath();
}
