using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.RocksDb.Tests;

/// <summary>How the split layout gives the space of deleted values back.</summary>
public sealed class CleaningTests : IDisposable
{
    private const int ValueBytes = 10_000;

    private static readonly RocksStoreOptions _byHand = new()
    {
        CleaningPause = Timeout.InfiniteTimeSpan,
        TableFileBytes = 1 << 20,
    };

    private readonly ScratchDirectory _scratch = new();
    private readonly string _directory;
    private readonly List<CleaningResult> _results = [];
    private int _next;

    public CleaningTests() => _directory = _scratch.NewPath();

    private RocksStoreOptions Reporting => _byHand with { Cleaned = cleaning => _results.Add(cleaning.Result) };

    public void Dispose() => _scratch.Dispose();

    /// <summary>V-1. The row "k" stands for the index, which is deleted in the same batch as its values.</summary>
    [Fact]
    public void Crash_BeforeTheDeletionIsFlushed_LeavesNoIndexWithoutValues()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFile(store, values: 10);
        Delete(store, static _ => true);
        AfterACrash().Should().Be((true, 10));

        store.Clean().Should().BeTrue();

        AfterACrash().Should().Be((false, 0));
    }

    [Fact]
    public async Task DeadFile_WithoutAFurtherWrite_Goes()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand with { CleaningPause = TimeSpan.Zero });
        FlushFiles(store, 5);

        Delete(store, static revision => revision < 100);

        await Until.TrueAsync(() => store.Marks.WordCount == 0 && store.Sizes.TotalBytes < 410 * ValueBytes);
        Count(store).Should().Be(400);
    }

    [Fact]
    public void Files_AreRewrittenOnlyWhileTooLarge_TheEmptiestFirst()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFiles(store, 4);
        var before = ValueFiles();
        Delete(store, static revision => revision % 4 == 0);
        store.Clean().Should().BeFalse();

        Delete(store, static revision => revision is >= 200 and < 280);
        store.Clean().Should().BeTrue();

        store.Sizes.TotalBytes.Should().BeLessThan(Count(store) * ValueBytes * 3 / 2);
        ValueFiles().Should().Contain([before[0], before[1], before[3]]);
        store.Clean().Should().BeFalse();
    }

    /// <summary>Each block of the file has one value of each size, and ends with the small one.</summary>
    [Theory]
    [InlineData(0, 700_000)]
    [InlineData(1, 130_000)]
    public void DeadValues_InTheBlocksOfLiveOnes_AreCounted_AlsoAfterACrash(int deadParity, long deadBytes)
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFile(store, values: 200, static revision => revision % 2 == 0 ? 7000 : 1300);
        FlushFiles(store, 2);
        Delete(store, revision => revision < 100 && revision % 2 == deadParity);
        store.Clean();
        Delete(store, revision => revision < 200 && revision % 2 == deadParity);
        store.Flush();
        using var restarted = OpenCrashImage();

        store.Clean();
        restarted.Clean();

        store.Sizes.DeadBytes.Should().BeCloseTo(deadBytes, 10_000);
        restarted.Sizes.DeadBytes.Should().Be(store.Sizes.DeadBytes);
        store.Merge();
        store.Sizes.DeadBytes.Should().Be(0);
    }

    [Fact]
    public void Files_FromBeforeTheStart_AreCountedInSteps()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFiles(store, 2);
        Delete(store, static revision => revision % 10 == 0);
        store.Flush();
        using var restarted = OpenCrashImage();

        restarted.Clean().Should().BeTrue();
        restarted.Sizes.DeadBytes.Should().BeCloseTo(10 * ValueBytes, ValueBytes);
        restarted.Clean().Should().BeFalse();
        restarted.Sizes.DeadBytes.Should().BeCloseTo(20 * ValueBytes, ValueBytes);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void DeadValues_AmongOthersOfAnotherSize_CountByTheirBytes(bool areLarge)
    {
        using (var first = RocksOrderedStore.Open(_directory, _byHand))
        {
            FlushFile(first, values: 1000, static revision => revision % 200 == 0 ? 200_000 : 100);
            Delete(first, revision => (revision % 200 == 0) == areLarge);
        }

        using var store = RocksOrderedStore.Open(_directory, _byHand);

        store.Clean().Should().Be(areLarge);
    }

    [Fact]
    public void Marks_BeyondTheirMemory_AreCleanedEarly()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand with { MarkWordsMax = 10 });
        FlushFile(store, values: 2000, static _ => 100);
        Delete(store, static revision => revision % 100 == 0);

        store.Clean();

        store.Marks.WordCount.Should().Be(0);
        Count(store).Should().Be(1980);
    }

    [Fact]
    public void Marks_WhoseFileWentBeforeACrash_AreRemoved()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFiles(store, 2);
        Delete(store, static revision => revision < 100);
        store.Clean();
        using var restarted = OpenCrashImage();
        restarted.Marks.WordCount.Should().BePositive();

        restarted.Clean();

        restarted.Marks.WordCount.Should().Be(0);
    }

    [Fact]
    public void Cleaning_OnANearlyFullDisk_DoesWhatFits_AndTheRestLater()
    {
        var free = 90L * ValueBytes;
        using var store = RocksOrderedStore.Open(_directory, _byHand with { FreeBytes = _ => free });
        FlushFiles(store, 2);
        Delete(store, static revision => revision < 150);

        store.Clean();
        store.Sizes.TotalBytes.Should().BeInRange(100 * ValueBytes, 105 * ValueBytes);
        store.Clean().Should().BeFalse();

        free = 110L * ValueBytes;
        store.Clean();
        store.Sizes.TotalBytes.Should().BeInRange(50 * ValueBytes, 55 * ValueBytes);
    }

    [Theory]
    [InlineData(40, CleaningResult.Postponed)]
    [InlineData(60, CleaningResult.Done)]
    public void Cleaning_OfFilesThatACopyKeeps_LeavesTheReserveOfTheLog(int spareValues, CleaningResult result)
    {
        var free = _byHand.LogReserveBytes + (spareValues * ValueBytes);
        using var store = RocksOrderedStore.Open(_directory, Reporting with { FreeBytes = _ => free });
        FlushFiles(store, 1);
        var copy = _scratch.NewPath();
        store.Checkpoint(copy);
        Delete(store, static revision => revision < 50);

        store.Clean();
        _results.Should().Equal(result);

        Directory.Delete(copy, recursive: true);
        store.Clean();
        store.Marks.WordCount.Should().Be(0);
    }

    [Theory]
    [InlineData(40, CleaningResult.Postponed)]
    [InlineData(60, CleaningResult.Done)]
    public void Cleaning_ThatBorrows_LeavesRoomForASegmentOfTheLog(int spareValues, CleaningResult result)
    {
        var free = (64L << 20) + (spareValues * ValueBytes);
        using var store = RocksOrderedStore.Open(_directory, Reporting with { FreeBytes = _ => free });
        FlushFiles(store, 1);
        Delete(store, static revision => revision < 50);

        store.Clean();

        _results.Should().Equal(result);
    }

    [Fact]
    public void DeadFile_WithFewFreeInodes_Goes()
    {
        using var store = RocksOrderedStore.Open(_directory, Reporting with { FreeInodes = static _ => 5 });
        FlushFiles(store, 1);
        Delete(store, static _ => true);

        store.Clean();

        _results.Should().Equal(CleaningResult.Done);
    }

    [Fact]
    public void Files_OfAnEarlierLoad_AreCountedInSteps()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFiles(store, 2);
        store.Clean();
        Delete(store, static revision => revision % 10 == 0);

        store.Clean().Should().BeTrue();

        store.Sizes.DeadBytes.Should().BeCloseTo(10 * ValueBytes, ValueBytes);
    }

    [Fact]
    public void Cleaning_OfFilesThatAScanKeeps_BorrowsOnlyOnce()
    {
        using var store = RocksOrderedStore.Open(_directory, Reporting with { FreeBytes = static _ => 10_000_000 });
        FlushFiles(store, 3);
        Delete(store, static revision => revision % 10 != 0);
        using var scan = store.Scan("R"u8, "S"u8);

        store.Clean();
        store.Clean();

        _results.Should().Equal(CleaningResult.Done, CleaningResult.Postponed);
    }

    [Fact]
    public void Cleaning_WhoseSpaceHasNotComeBack_StopsBorrowing()
    {
        long FreeBytes(string directory) => (60 - (10 * _results.Count)) * ValueBytes;
        using var store = RocksOrderedStore.Open(_directory, Reporting with { FreeBytes = FreeBytes });
        FlushFiles(store, 3);
        Delete(store, static revision => revision % 10 != 0);

        store.Clean();

        _results.Should().Equal(CleaningResult.Done);
    }

    [Fact]
    public void Cleaning_WhereOnlyTheDeadValuesCompress_NeedsRoomForTheLiveOnes()
    {
        using var store = RocksOrderedStore.Open(
            _directory,
            Reporting with
            {
                FreeBytes = static _ => 50 * ValueBytes,
            }
        );
        var zeros = new StoreBatch();
        zeros.Put(Key(_next++), new byte[1000 * ValueBytes]);
        store.Write(zeros);
        FlushFiles(store, 1);
        Delete(store, static revision => revision == 0);

        store.Clean();

        _results.Should().Equal(CleaningResult.Postponed);
    }

    [Fact]
    public void CleaningAndMerge_WithoutFreeInodes_WriteNoFile()
    {
        var inodes = 3L;
        using var store = RocksOrderedStore.Open(_directory, Reporting with { FreeInodes = _ => inodes });
        FlushFiles(store, 1);
        Delete(store, static revision => revision < 50);
        var before = Directory.GetFiles(_directory, "*.sst");

        store.Clean();
        Invoking(store.Merge).Should().Throw<StorageException>().WithMessage("not enough inodes*");

        Directory.GetFiles(_directory, "*.sst").Should().BeEquivalentTo(before);
        inodes = 100;
        store.Clean();
        _results.Should().Equal(CleaningResult.Postponed, CleaningResult.Done);
    }

    /// <summary>DAMAGE-2. A file that was counted before its damage is next read when it is rewritten.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Cleaning_ThatMeetsDamage_ReportsIt_AndGoesOnWithOtherFiles(bool wasCounted)
    {
        StorageFailure? reported = null;
        using var store = RocksOrderedStore.Open(
            _directory,
            Reporting with
            {
                ReadFailed = failed => reported = failed.Failure,
            }
        );
        FlushFiles(store, 1);
        Delete(store, static revision => revision == 0);
        if (wasCounted)
            store.Clean();
        var path = Path.Combine(_directory, ValueFiles()[0]);
        using (var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
            RandomAccess.Write(file, "damage"u8, fileOffset: 70 * ValueBytes);
        Delete(store, static revision => revision < 50);

        store.Clean();

        _results.Should().Equal(CleaningResult.Failed);
        reported.Should().Be(StorageFailure.Corrupt);
        FlushFiles(store, 2);
        Delete(store, static revision => revision >= 200);
        store.Clean();
        _results.Should().Equal(CleaningResult.Failed, CleaningResult.Done);
    }

    /// <summary>The emptier file is tried first, but it fits only after the smaller file has been rewritten.</summary>
    [Fact]
    public void Merge_RetriesTheFilesThatDidNotFit()
    {
        long FreeBytes(string directory) => (_results.Count == 0 ? 60 : 110) * ValueBytes;
        using var store = RocksOrderedStore.Open(
            _directory,
            Reporting with
            {
                FreeBytes = FreeBytes,
                LogReserveBytes = 0,
            }
        );
        FlushFile(store, values: 300);
        FlushFile(store, values: 100);
        Delete(store, static revision => revision is < 200 or >= 350);

        store.Merge();

        store.Marks.WordCount.Should().Be(0);
        Count(store).Should().Be(150);
    }

    [Fact]
    public async Task Cleaning_ThatFoundNoRoom_IsRepeatedWithoutAWrite()
    {
        var looks = 0;
        long FreeBytes(string directory) => Interlocked.Increment(ref looks) < 10 ? 0 : long.MaxValue;
        var options = _byHand with { CleaningPause = TimeSpan.FromMilliseconds(1), FreeBytes = FreeBytes };
        using var store = RocksOrderedStore.Open(_directory, options);
        FlushFiles(store, 1);

        Delete(store, static revision => revision < 50);

        await Until.TrueAsync(() => store.Marks.WordCount == 0);
        Count(store).Should().Be(50);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(9)]
    [InlineData(10_000)]
    public void Marks_OfTransactions_ShareTheirWords(int changes)
    {
        const int Values = 10_000;
        var revisions = Enumerable
            .Range(0, Values)
            .Select(i => new UInt128((ulong)(i / changes), (ulong)(i % changes)));

        var words = revisions.Select(MarkWord.Of).ToList();

        words.Should().OnlyHaveUniqueItems();
        words.Zip(revisions, static (word, revision) => word.Within(revision, revision)).Should().Equal(words);
        words.DistinctBy(static word => word.Group).Should().HaveCountLessThan(Values / 7);
    }

    [Fact]
    public async Task Merge_WithRoomForAPartOfTheStore_RemovesEveryDeadValue()
    {
        var options = _byHand with { FreeBytes = static _ => 250 * ValueBytes, LogReserveBytes = 0 };
        using var store = RocksOrderedStore.Open(_directory, options with { Compression = RocksCompression.None });
        FlushFiles(store, 4);
        FlushFile(store, values: 10_000, static _ => 100);
        Delete(store, static revision => revision is 5000 or (< 300 and > 50));
        var secret = Value(5000, bytes: 100);
        IsOnDisk(secret).Should().BeTrue();

        store.Merge();

        store.Marks.WordCount.Should().Be(0);
        store.Sizes.TotalBytes.Should().BeLessThan(((151 * ValueBytes) + (10_000 * 117)) * 11 / 10);
        await Until.TrueAsync(() => !IsOnDisk(secret));
    }

    [Fact]
    public async Task TinyFiles_AreJoined_AndLargeOnesStay()
    {
        using var store = RocksOrderedStore.Open(_directory, _byHand);
        FlushFiles(store, 1);
        var large = ValueFiles()[0];

        for (var flush = 0; flush < 32; flush++)
        {
            FlushFile(store, values: 1);
            store.Clean();
        }

        // Each of the two joins leaves out the newest file if that is still in level 0.
        await Until.TrueAsync(() => ValueFiles().Length <= 5);
        ValueFiles().Should().Contain(large);
        Count(store).Should().Be(132);
    }

    /// <summary>V-3. Each batch deletes one revision and adds the next, so every scan must see exactly one.</summary>
    [Fact]
    public async Task Scan_BesideTheWriterAndTheCleaner_SeesWholeBatches()
    {
        var options = RocksOrderedStoreContractTests.Small with { CleaningPause = TimeSpan.Zero };
        using var store = RocksOrderedStore.Open(_directory, options);
        FlushFile(store, values: 1);
        var writing = Task.Factory.StartNew(Write, TaskCreationOptions.LongRunning);
        var counts = new HashSet<int>();

        do counts.Add(Count(store));
        while (!writing.IsCompleted);

        await writing;
        counts.Should().Equal(1);

        void Write()
        {
            for (var revision = 1; revision < 5000; revision++)
            {
                var batch = new StoreBatch();
                batch.Delete(Key(revision - 1));
                batch.Put(Key(revision), Value(revision, bytes: 200));
                store.Write(batch);
            }
        }
    }

    private static byte[] Key(int revision) => OrderedStoreModel.RevisionKey((ulong)revision, sub: 0);

    private static byte[] Value(int revision, int bytes)
    {
        var value = new byte[bytes];
        new Prng((ulong)revision).Fill(value);
        return value;
    }

    private static int Count(RocksOrderedStore store)
    {
        using var scan = store.Scan("R"u8, "S"u8);
        var count = 0;
        while (scan.MoveNext())
            count++;
        return count;
    }

    private void FlushFiles(RocksOrderedStore store, int files)
    {
        for (var file = 0; file < files; file++)
            FlushFile(store, values: 100);
    }

    private void FlushFile(RocksOrderedStore store, int values, Func<int, int>? bytesOf = null)
    {
        var batch = new StoreBatch();
        for (var end = _next + values; _next < end; _next++)
            batch.Put(Key(_next), Value(_next, bytesOf?.Invoke(_next) ?? ValueBytes));
        batch.Put("k"u8, []);
        store.Write(batch);
        store.Flush();
    }

    private void Delete(RocksOrderedStore store, Func<int, bool> isDeleted)
    {
        var batch = new StoreBatch();
        foreach (var revision in Enumerable.Range(0, _next).Where(isDeleted))
            batch.Delete(Key(revision));
        batch.Delete("k"u8);
        store.Write(batch);
    }

    /// <summary>The files of values, the oldest first. The other tables' files are smaller than one value.</summary>
    private string[] ValueFiles()
    {
        var files = new DirectoryInfo(TakeImage()).GetFiles("*.sst").Where(static file => file.Length > ValueBytes);
        return [.. files.Select(static file => file.Name).Order(StringComparer.Ordinal)];
    }

    private bool IsOnDisk(byte[] value) =>
        Directory.GetFiles(TakeImage()).Any(file => File.ReadAllBytes(file).AsSpan().IndexOf(value) >= 0);

    private (bool HasIndex, int Values) AfterACrash()
    {
        using var restarted = OpenCrashImage();
        return (restarted.TryGet("k"u8, new ByteWriter()), Count(restarted));
    }

    private RocksOrderedStore OpenCrashImage() => RocksOrderedStore.Open(TakeImage(), _byHand);

    private string TakeImage()
    {
        var image = _scratch.NewPath();
        CrashImage.Take(_directory, image);
        return image;
    }
}
