namespace KvStore.Platform.Linux;

/// <summary>Tries and recognizes the system's limit on threads, which .NET reports as a lack of memory.</summary>
public static class TaskLimit
{
    private const string RaiseTasks = "raise the limit of tasks of its user, unit or pod";

    /// <summary>RLIMIT_AS on Linux.</summary>
    private const int AddressSpace = 9;

    /// <summary>
    /// What to do. A limit on the address space has the same effect, because each thread needs a stack.
    /// </summary>
    public static string Advice =>
        OperatingSystem.IsLinux() && Libc.GetLimit(AddressSpace, out var limit) == 0 && limit.Soft != nuint.MaxValue
            ? RaiseTasks + ", or its limit of address space (ulimit -v)"
            : RaiseTasks;

    /// <summary>Starts this many threads at once, and ends them again.</summary>
    /// <exception cref="OutOfMemoryException">The system does not allow that many further threads.</exception>
    public static void Require(int threads)
    {
        using var release = new ManualResetEventSlim(initialState: false, spinCount: 0);
        var started = new List<Thread>();
        try
        {
            while (started.Count < threads)
            {
                var thread = new Thread(() => release.Wait()) { IsBackground = true };
                thread.Start();
                started.Add(thread);
            }
        }
        finally
        {
            release.Set();
            started.ForEach(static thread => thread.Join());
        }
    }

    /// <summary>True if the exception, or one inside it, comes from a thread that could not be started.</summary>
    public static bool HasCaused(Exception exception) =>
        exception.GetBaseException() is OutOfMemoryException { StackTrace: { } trace }
        && trace.Contains("at System.Threading.Thread.Start", StringComparison.Ordinal);
}
