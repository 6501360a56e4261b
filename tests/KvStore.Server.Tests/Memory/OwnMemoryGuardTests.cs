using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class OwnMemoryGuardTests
{
    /// <summary>
    /// The process uses <c>own</c> bytes, and its limit is 100. The fake remedies a, b and c each free 10 bytes.
    /// </summary>
    [Theory]
    [InlineData(100, "")]
    [InlineData(101, "a")]
    [InlineData(115, "ab")]
    [InlineData(500, "abc")]
    public void Remedies_RunInOrder_UntilTheMemoryFits_AndNotAgainAtOnce(long own, string expected)
    {
        var run = "";
        void Remedy(char name)
        {
            own -= 10;
            run += name;
        }

        var guard = new OwnMemoryGuard(
            100,
            () => own,
            [.. "abc".Select(name => (Action)(() => Remedy(name)))],
            new FakeTimeProvider()
        );

        guard.OnTick(default);
        guard.OnTick(default(Instant) + TimeSpan.FromMilliseconds(400));
        run.Should().Be(expected);

        own = 101;
        guard.OnTick(default(Instant) + TimeSpan.FromMilliseconds(500));
        run.Should().Be(expected + "a");
    }

    [Fact]
    public void FirstRemedy_RunsFarBelowTheLimit_AfterEach64MebibytesOfGrowth()
    {
        var own = 0L;
        var run = new List<long>();
        var guard = new OwnMemoryGuard(
            long.MaxValue,
            () => own << 20,
            [() => run.Add(own), () => run.Add(-1)],
            new FakeTimeProvider()
        );

        foreach (var (second, mebibytes) in new long[] { 64, 65, 129, 20, 129, 130 }.Index())
        {
            own = mebibytes;
            guard.OnTick(default(Instant) + TimeSpan.FromSeconds(second));
        }

        run.Should().Equal(65, 130);
    }

    [Fact]
    public void SlowRemedy_GetsATenthOfTheTime()
    {
        var clock = new FakeTimeProvider();
        var guard = new OwnMemoryGuard(0, static () => 1, [() => clock.Advance(TimeSpan.FromSeconds(1))], clock);

        for (var second = 0; second < 100; second++)
            guard.OnTick(default(Instant) + TimeSpan.FromSeconds(second));

        (clock.GetUtcNow() - clock.Start).Should().Be(TimeSpan.FromSeconds(10));
    }

    [Fact]
    public void OwnMemory_LeavesOutThePagesOfFiles()
    {
        // The mapped files of .NET's libraries alone take some megabytes. Use the median, because other tests allocate
        // and free memory meanwhile.
        Enumerable
            .Range(0, 100)
            .Select(static _ => Environment.WorkingSet - OwnMemoryGuard.OfProcess())
            .Order()
            .ElementAt(50)
            .Should()
            .BeGreaterThan(4 << 20);
        OwnMemoryGuard.OfProcess().Should().BeGreaterThan(4 << 20);
    }
}
