namespace KvStore.Platform.Linux;

public static class OpenFiles
{
    /// <summary>RLIMIT_NOFILE on Linux.</summary>
    private const int Resource = 7;

    /// <summary>
    /// Raises the soft limit of open files, which is low only for the sake of select(2), to the hard limit. Go and .NET
    /// do that, but native .NET programs do not. Does nothing if refused, or outside Linux.
    /// </summary>
    public static void RaiseLimit()
    {
        if (OperatingSystem.IsLinux() && Libc.GetLimit(Resource, out var limit) == 0 && limit.Soft < limit.Hard)
            _ = Libc.SetLimit(Resource, limit with { Soft = limit.Hard });
    }
}
