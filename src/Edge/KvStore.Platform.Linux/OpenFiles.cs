namespace KvStore.Platform.Linux;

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
