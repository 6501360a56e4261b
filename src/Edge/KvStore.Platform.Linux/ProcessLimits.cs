using System.Runtime.InteropServices;

namespace KvStore.Platform.Linux;

/// <summary>The limit of open files and connections of the process.</summary>
public static class OpenFiles
{
    /// <summary>RLIMIT_NOFILE on Linux.</summary>
    private const int Resource = 7;

    /// <summary>
    /// Raises the soft limit to the hard limit. Go's runtime and .NET do that, too, but native .NET programs do not.
    /// The soft limit is low only because of programs that use select(2). If the system refuses, or is not Linux, the
    /// limit does not change.
    /// </summary>
    public static void RaiseLimit()
    {
        if (OperatingSystem.IsLinux() && Libc.GetLimit(Resource, out var limit) == 0 && limit.Soft < limit.Hard)
            _ = Libc.SetLimit(Resource, limit with { Soft = limit.Hard });
    }
}

/// <summary>Keeps the memory of the process out of the swap space (mlockall(2)).</summary>
public static class ResidentMemory
{
    // Locks pages only when they are used, because the garbage collector reserves much more memory than it uses.
    private const int Current = 1;
    private const int Future = 2;
    private const int OnFault = 4;

    /// <summary>Null if it worked, else the system's error. Usually the limit of locked memory is too low.</summary>
    public static string? TryLock()
    {
        if (!OperatingSystem.IsLinux())
            return "only supported on Linux";
        return Libc.LockMemory(Current | Future | OnFault) == 0 ? null : Marshal.GetLastPInvokeErrorMessage();
    }
}
