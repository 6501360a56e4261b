using KvStore.Primitives;

namespace KvStore.RocksDb.Tests;

/// <summary>Runs the rules on a model of the files, which allows far more flushes than a real store.</summary>
public sealed class CleaningRulesTests
{
    private const int FlushesInAMonth = 30 * 24 * 120;
    private const long FileBytes = 4 << 20;

    /// <summary>Nothing is ever deleted, which is the worst case for the number of files.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(200)]
    public void NearlyIdleMember_ForAMonth_HasFewFiles_AndRewritesLittle(int burstFactor)
    {
        var rules = new CleaningRules(FileBytes, RunBytesMax: 64 << 20, MarkWordsMax: 1000);
        var prng = new Prng(1);
        var files = new List<ValueFile>();
        var rewritten = 0L;
        var filesMost = 0;
        for (var flush = 0; flush < FlushesInAMonth; flush++)
        {
            files.Add(FileOf(prng.Chance(1, 100) ? 300 * burstFactor : 300));
            foreach (var run in rules.Due([.. files], tablesBytes: 0))
                rewritten += Rewrite(files, run);
            filesMost = Math.Max(filesMost, files.Count);
        }

        TestContext.Current.TestOutputHelper!.WriteLine($"{files.Count} files, at most {filesMost}");
        filesMost.Should().BeLessThan(100);
        rewritten.Should().BeLessThan(6 * files.Sum(static file => file.Bytes));
    }

    [Theory]
    [InlineData(3, 0)]
    [InlineData(4, 4)]
    [InlineData(15, 15)]
    public void SmallFiles_BetweenLargeOnes_AreJoinedFromFourOn(int count, int joined)
    {
        var rules = new CleaningRules(FileBytes, RunBytesMax: 64 << 20, MarkWordsMax: 1000);
        var small = Enumerable.Range(0, count).Select(static _ => FileOf(300));

        var runs = rules.Due([FileOf(FileBytes), .. small, FileOf(FileBytes)], tablesBytes: 0);

        runs.Sum(static run => run.Length).Should().Be(joined);
    }

    private static long Rewrite(List<ValueFile> files, ValueFile[] run)
    {
        var bytes = run.Sum(static file => file.LiveBytes);
        var index = files.IndexOf(run[0]);
        files.RemoveRange(index, run.Length);
        for (var rest = bytes; rest > 0; rest -= FileBytes)
            files.Insert(index++, FileOf(Math.Min(rest, FileBytes)));
        return bytes;
    }

    private static ValueFile FileOf(long bytes) => new(new TableFile("", bytes, FirstKey: [1], LastKey: [1]));
}
