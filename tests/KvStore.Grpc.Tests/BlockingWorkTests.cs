using KvStore.Testing;

namespace KvStore.Grpc.Tests;

public sealed class BlockingWorkTests
{
    [Fact]
    public async Task Work_NeverWaitsForOtherWork_AndStaysOutOfThePool()
    {
        const int Count = 8;
        using var all = new Barrier(Count);
        bool Meet() => all.SignalAndWait(Timeouts.Usual) && !Thread.CurrentThread.IsThreadPoolThread;

        // The later rounds find idle threads.
        for (var round = 0; round < 20; round++)
        {
            var met = await Task.WhenAll(Enumerable.Range(0, Count).Select(_ => BlockingWork.RunAsync(Meet)));
            met.Should().AllBeEquivalentTo(true);
        }
    }

    [Fact]
    public async Task SteadyWork_ReusesThreads()
    {
        const int Count = 1000;
        var threads = new HashSet<Thread>();
        for (var i = 0; i < Count; i++)
            threads.Add(await BlockingWork.RunAsync(static () => Thread.CurrentThread));

        threads.Count.Should().BeLessThan(Count / 4);
    }
}
