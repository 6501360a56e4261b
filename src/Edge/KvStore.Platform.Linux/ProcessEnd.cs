using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Ends the process at once. A normal exit waits for native threads: until RocksDB has merged its files, or for ever if
/// the disk hangs. Meanwhile clients time out, and the supervisor cannot restart the process.
/// </summary>
public static class ProcessEnd
{
    /// <summary>
    /// Runs <paramref name="last"/>, such as writing the log, and exits. Waits at most <paramref name="limit"/>,
    /// because that work may need the disk that hangs.
    /// </summary>
    [DoesNotReturn]
    public static void Now(int code, Action last, TimeSpan limit)
    {
        var finishing = new Thread(() => last()) { Name = "last lines", IsBackground = true };
        finishing.Start();
        finishing.Join(limit);
        Exit(code);
    }

    [DoesNotReturn]
    public static void Now(int code) => Exit(code);

    [DoesNotReturn]
    [DllImport("libc", EntryPoint = "_exit")]
    private static extern void Exit(int code);
}
