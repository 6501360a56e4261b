using System.Runtime.InteropServices;

namespace KvStore.Benchmarks;

/// <summary>
/// The user and system time of other processes, to the microsecond. The figures in /proc have steps of 10 ms, which is
/// as long as some measurements. The layouts are those of 64-bit Linux.
/// </summary>
internal static partial class CpuClocks
{
    private const int UsageOfChildren = -1;

    /// <summary>struct rusage has 18 words. It begins with two times, each in seconds and microseconds.</summary>
    private const int UsageWords = 18;

    /// <summary>The time of all threads of a running process, also of the threads that have ended.</summary>
    public static TimeSpan OfProcess(int process)
    {
        Span<long> time = stackalloc long[2];
        if (GetClockOfProcess(process, out var clock) != 0 || GetTime(clock, time) != 0)
            throw new IOException(FormattableString.Invariant($"process {process} has ended"));
        return TimeSpan.FromSeconds(time[0], microseconds: time[1] / 1000);
    }

    /// <summary>The time of all programs that this process has started, and that have ended.</summary>
    public static TimeSpan OfEndedChildren()
    {
        Span<long> usage = stackalloc long[UsageWords];
        if (GetUsage(UsageOfChildren, usage) != 0)
            throw new IOException("getrusage failed");
        return TimeSpan.FromSeconds(usage[0] + usage[2], microseconds: usage[1] + usage[3]);
    }

    [LibraryImport("libc", EntryPoint = "clock_getcpuclockid")]
    private static partial int GetClockOfProcess(int process, out int clock);

    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, Span<long> time);

    [LibraryImport("libc", EntryPoint = "getrusage")]
    private static partial int GetUsage(int who, Span<long> usage);
}
