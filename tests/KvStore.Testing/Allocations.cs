namespace KvStore.Testing;

public static class Allocations
{
    private const int Runs = 3;

    /// <summary>
    /// The bytes that repeatable work allocates on the calling thread: the least of several runs. A single run may also
    /// pay for the runtime's shared tables. For example, the thread that fills the cast cache allocates the next one,
    /// of up to 96 KiB.
    /// </summary>
    public static long Of(Action work)
    {
        var least = long.MaxValue;
        for (var run = 0; run < Runs; run++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            work();
            least = Math.Min(least, GC.GetAllocatedBytesForCurrentThread() - before);
        }

        return least;
    }
}
