using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Ends the process at once. A normal exit waits for the threads of native libraries: until RocksDB has merged its
/// files, or for ever if the disk hangs. Meanwhile clients would time out, and the supervisor could not restart the
/// process.
/// </summary>
public static class ProcessEnd
{
    /// <param name="code">The exit code.</param>
    /// <param name="last">Work to finish first, such as writing the log.</param>
    /// <param name="limit">Maximum time for that work, which may need the disk that hangs.</param>
    [DoesNotReturn]
    public static void Now(int code, Action last, TimeSpan limit)
    {
        var finishing = new Thread(() => last()) { Name = "last lines", IsBackground = true };
        finishing.Start();
        finishing.Join(limit);
        Exit(code);
    }

    /// <param name="code">The exit code.</param>
    [DoesNotReturn]
    public static void Now(int code) => Exit(code);

    [DoesNotReturn]
    [DllImport("libc", EntryPoint = "_exit")]
    private static extern void Exit(int code);
}
