namespace KvStore.Platform.Linux.Tests;

/// <summary>
/// These tests run alone, because the thread pool is process-wide. ThreadPoolGuard adds threads only while no work item
/// completes, so the work of other tests would delay it.
/// </summary>
[Collection(nameof(ThreadPoolGuardTests))]
[CollectionDefinition(nameof(ThreadPoolGuardTests), DisableParallelization = true)]
public sealed class ThreadPoolGuardTests
{
    [Fact]
    public void Threads_AreLentWhileAllWait_AndTakenBack()
    {
        ThreadPool.GetMinThreads(out var own, out _);
        using var disk = new ManualResetEvent(initialState: false);
        using var over = new CountdownEvent(own + 40);
        using var answered = new ManualResetEvent(initialState: false);
        using (ThreadPoolGuard.Start())
        {
            // Blocks more threads than the runtime itself would add during the wait, at one thread every half second.
            for (var i = 0; i < own + 40; i++)
                ThreadPool.UnsafeQueueUserWorkItem(_ => Read(disk, over), null);
            ThreadPool.UnsafeQueueUserWorkItem(_ => answered.Set(), null);

            var isAnswered = answered.WaitOne(TimeSpan.FromSeconds(10));
            ThreadPool.GetMinThreads(out var lent, out _);
            disk.Set();
            over.Wait();
            isAnswered.Should().BeTrue("a call that needs no disk is answered");
            lent.Should().BeGreaterThan(own);
        }

        ThreadPool.GetMinThreads(out var after, out _);
        after.Should().Be(own);
    }

    /// <summary>Simulates range reads of hundreds of megabytes, which must not starve short calls of threads.</summary>
    [Fact]
    public void Threads_AreLentWhileAllComputeForLong_ButFew()
    {
        ThreadPool.GetMinThreads(out var own, out _);
        // Queues more items than the pool has threads, even with those that the runtime adds during the test.
        var items = ThreadPool.ThreadCount + 40;
        using var over = new CountdownEvent(items);
        var isOver = 0;
        using (ThreadPoolGuard.Start())
        {
            for (var i = 0; i < items; i++)
                ThreadPool.UnsafeQueueUserWorkItem(_ => Compute(ref isOver, over), null);

            var isLent = SpinWait.SpinUntil(() => Lent() >= 8, TimeSpan.FromSeconds(10));
            // Lets ThreadPoolGuard poll twenty more times, to see that it adds no further thread.
            var isMoreLent = SpinWait.SpinUntil(() => Lent() > 8, TimeSpan.FromMilliseconds(200));
            Volatile.Write(ref isOver, 1);
            over.Wait();
            (isLent, isMoreLent).Should().Be((true, false));
        }

        int Lent()
        {
            ThreadPool.GetMinThreads(out var now, out _);
            return now - own;
        }
    }

    private static void Compute(ref int isOver, CountdownEvent over)
    {
        while (Volatile.Read(ref isOver) == 0)
            Thread.SpinWait(100);
        over.Signal();
    }

    private static void Read(ManualResetEvent disk, CountdownEvent over)
    {
        disk.WaitOne();
        over.Signal();
    }
}
