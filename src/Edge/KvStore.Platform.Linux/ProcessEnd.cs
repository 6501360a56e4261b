using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>
/// Ends the process at once. A normal exit waits for native threads: until RocksDB has merged its files, or for ever if
/// the disk hangs. Meanwhile clients time out, and the supervisor cannot restart the process.
/// </summary>
public static class ProcessEnd
{
    private const int AlarmSignal = 14;

    /// <summary>An alarm stays set after its step, so it must leave time for the exit.</summary>
    private static readonly TimeSpan _spareTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Runs <paramref name="last"/>, such as writing the log, and exits. Waits at most <paramref name="limit"/>,
    /// because that work may need the disk that hangs.
    /// </summary>
    [DoesNotReturn]
    public static void Now(int code, Action last, TimeSpan limit)
    {
        TryWithin(limit, last);
        Exit(code);
    }

    /// <summary>Writes a line to standard error, and exits. It needs neither memory nor a thread.</summary>
    [DoesNotReturn]
    public static void Now(int code, ReadOnlySpan<byte> line)
    {
        const int StandardError = 2;
        KillAfter(_spareTime);
        _ = Libc.Write(StandardError, in line[0], line.Length);
        Exit(code);
    }

    [DoesNotReturn]
    public static void Now(int code) => Exit(code);

    /// <summary>
    /// Runs one of the last steps of a process, and returns false if the step still runs after the limit. An exception
    /// of the step is dropped, because the process must end with its own exit code.
    /// </summary>
    public static bool TryWithin(TimeSpan limit, Action step)
    {
        try
        {
            var thread = new Thread(() => RunQuietly(step)) { Name = "last steps", IsBackground = true };
            thread.Start();
            return thread.Join(limit);
        }
        catch (OutOfMemoryException)
        {
            // The system allows no further thread.
            KillAfter(limit + _spareTime);
            RunQuietly(step);
            return true;
        }
    }

    /// <summary>
    /// Lets the kernel end the process with SIGALRM after this time. It needs no thread. The kernel drops a signal that
    /// a container's first process does not handle. So there, _exit is the handler, and the exit code is 14.
    /// </summary>
    public static void KillAfter(TimeSpan limit)
    {
        var handler =
            Environment.ProcessId == 1 ? NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "_exit") : 0;
        _ = Libc.SetSignal(AlarmSignal, handler);
        _ = SetAlarm((uint)Math.Ceiling(limit.TotalSeconds));
    }

    private static void RunQuietly(Action step)
    {
        try
        {
            step();
        }
        catch (Exception)
        {
            // There is no place left to report this.
        }
    }

    [DllImport("libc", EntryPoint = "alarm")]
    private static extern uint SetAlarm(uint seconds);

    [DoesNotReturn]
    [DllImport("libc", EntryPoint = "_exit")]
    private static extern void Exit(int code);
}
