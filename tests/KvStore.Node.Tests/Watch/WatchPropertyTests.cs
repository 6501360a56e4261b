using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Runs random writes, compactions, missed commits, watchers and slow reads over the model store.
/// <see cref="WatcherChecker"/> checks that each watcher's events are ordered, unique, complete, atomic, resumable and
/// bookmarkable (W1, W2, W4, W6, W7, W11).
/// </summary>
public sealed class WatchPropertyTests
{
    public static TheoryData<ulong> Seeds()
    {
        var seeds = new TheoryData<ulong>();
        for (ulong seed = 1; seed <= 60; seed++)
            seeds.Add(seed);
        return seeds;
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void RandomRun_KeepsEveryGuarantee(ulong seed)
    {
        var run = new WatchRandomRun(new Prng(seed));
        for (var step = 0; step < 400; step++)
            run.Step();
        run.Finish();
        run.EventsJudged.Should().BeGreaterThan(0, "the run has shown something");
    }

    // With the real MVCC store, the sweep removes compacted versions while the watchers read.
    [Theory]
    [MemberData(nameof(Seeds))]
    public void RandomRun_OverTheRealStore_KeepsEveryGuarantee(ulong seed)
    {
        var run = new WatchRandomRun(new Prng(seed + 1000), new RealStore());
        for (var step = 0; step < 400; step++)
            run.Step();
        run.Finish();
        run.EventsJudged.Should().BeGreaterThan(0, "the run has shown something");
    }

    // The simulator needs a deterministic Watch lane: the same seed gives the same frames in the same order.
    [Fact]
    public void RandomRun_Repeated_IsTheSame()
    {
        Transcript(42).Should().Equal(Transcript(42));

        static List<string> Transcript(ulong seed)
        {
            var run = new WatchRandomRun(new Prng(seed));
            for (var step = 0; step < 200; step++)
                run.Step();
            run.Finish();
            return run.Transcript;
        }
    }
}
