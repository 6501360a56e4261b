using KvStore.Platform;
using KvStore.Primitives;
using KvStore.RocksDb;
using KvStore.Wal;

namespace KvStore.Node.Tests;

/// <summary>
/// DAMAGE-1, DAMAGE-2: a start on damaged files has all data, or refuses without a change. The check foresees that.
/// </summary>
public sealed class MemberInspectionTests
{
    [Theory]
    [InlineData(StoreLayout.Split, true, 1)]
    [InlineData(StoreLayout.Split, false, 2)]
    [InlineData(StoreLayout.Unified, false, 3)]
    public void EachFile_WithEachDamage_IsHarmlessOrRefusedByName(StoreLayout layout, bool keepsLog, ulong seed)
    {
        using var data = new RealMemberData(layout);
        data.Fill(keepsLog);
        var sound = data.Read();
        var prng = new Prng(seed);
        var refusals = 0;
        foreach (var (path, content) in sound)
        {
            foreach (var (damage, damaged) in Damages(content, prng))
            {
                data.Write(sound);
                if (damaged is null)
                    File.Delete(path);
                else
                    File.WriteAllBytes(path, damaged);
                if (IsRefused(data, path, $"{path} is {damage}"))
                    refusals++;
            }
        }

        refusals.Should().BeGreaterThan(20);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Manifest_CutToHalf_IsMendedOnlyFromAKeptLog(bool keepsLog)
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog);
        CutToHalf(data.Manifest);
        IsRefused(data, data.Manifest, "the manifest is cut").Should().Be(!keepsLog);
    }

    /// <summary>The kept log could replace the tables that the manifest has lost, but for other damage.</summary>
    [Theory]
    [InlineData("*.wal", false)]
    [InlineData("*.sst", true)]
    public void Manifest_CutBesideOtherDamage_CostsNoTable(string pattern, bool isStoreDamage)
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: true);
        CutToHalf(data.Manifest);
        var found = Directory.GetFiles(data.Options.DataDirectory, pattern, SearchOption.AllDirectories);
        // The second segment is before the log's mark, and the second table has the oldest values.
        FlipMiddle(found.Order(StringComparer.Ordinal).ElementAt(1));
        Refusal(data).IsStoreDamage.Should().Be(isStoreDamage);
    }

    [Fact]
    public void Table_WithUnsortedProperties_IsNamed()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: false);
        data.Stores.FindMalformedTable(data.StorePath).Should().BeNull();
        var table = Directory.GetFiles(data.StorePath, "*.sst")[0];
        var content = File.ReadAllBytes(table);
        content[content.AsSpan().IndexOf("rocksdb.block.based"u8) + "rocksdb.".Length] = (byte)'z';
        File.WriteAllBytes(table, content);
        Refusal(data).Message.Should().Contain(table);
    }

    [Fact]
    public void Manifest_Cut_IsNotRewrittenOffline()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: false);
        CutToHalf(data.Manifest);
        var before = data.Read();
        Invoking(() => StoppedMember.Rewrite(data.Files, data.Stores, data.Options)).Should().Throw<StorageException>();
        MustBeUnchanged(data, before, "the rewrite was refused");
    }

    /// <summary>A copy is written in the order of its keys, so a cut manifest can leave it only its values.</summary>
    [Fact]
    public void Store_WithValuesButNoLastEntry_IsDamaged()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: true);
        using (var store = data.Stores.Open(data.StorePath))
        {
            var batch = new StoreBatch();
            batch.Delete(Mvcc.MetaRecords.ConsistentKey);
            store.Write(batch);
            store.Flush();
        }

        Refusal(data).IsStoreDamage.Should().BeTrue();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Store_MissingAsAWhole_IsRefusedButNotDamaged(bool keepsFolder)
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: true);
        Directory.Delete(data.StorePath, recursive: true);
        if (keepsFolder)
            Directory.CreateDirectory(data.StorePath);
        var refusal = Refusal(data);
        refusal.IsStoreDamage.Should().BeFalse();
        refusal.Message.Should().Contain(data.StorePath).And.Contain("is its disk mounted?");
    }

    [Fact]
    public void LogAndStore_BothDamaged_ReportsTheLog()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: false);
        File.Delete(data.Manifest);
        File.Delete(NewestSegment(data));
        var refusal = Refusal(data);
        refusal.IsStoreDamage.Should().BeFalse();
        refusal.Message.Should().Contain(NewestSegment(data));
    }

    [Fact]
    public void Log_BehindADamagedStore_IsNotTakenForSound()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: true);
        using (var store = data.Stores.Open(data.StorePath))
        {
            var batch = new StoreBatch();
            Mvcc.MetaRecords.PutConsistent(batch, new LogIndex(1000), new Term(1));
            store.Write(batch);
            store.Flush();
        }

        var opened = OpenedLog.Read(data.Files, data.Options, NoTrace.Instance, held: null);
        using var log = opened.Log;
        var inspection = new MemberInspection(data.Files, data.Stores, data.Options, () => opened);

        var refusal = Invoking(() =>
                inspection.Run(static _ => throw new StorageException(StorageFailure.Corrupt, "bad block"))
            )
            .Should()
            .Throw<StorageException>()
            .Which;

        refusal.IsStoreDamage.Should().BeFalse();
        refusal.Message.Should().Contain("entries of the log are lost");
    }

    [Theory]
    [InlineData(StorageFailure.Io, true)]
    [InlineData(StorageFailure.NoSpace, false)]
    [InlineData(StorageFailure.PermissionDenied, false)]
    [InlineData(StorageFailure.TooManyFiles, false)]
    [InlineData(StorageFailure.Locked, false)]
    public void Store_FailsToOpen_IsDamagedOnlyByAFaultOfItsFiles(StorageFailure failure, bool isStoreDamage)
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: false);
        data.Stores = new UnwrittenStores(_ => throw new StorageException(failure, "cannot open"));
        Refusal(data).IsStoreDamage.Should().Be(isStoreDamage);
    }

    [Fact]
    public void Refusal_KeepsStoresThatWereLeftBehind()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: false);
        var (path, copy) = StoreCatalog.Open(data.Files, data.Stores, data.Options.StoreDirectory).BeginStore();
        copy.Dispose();
        File.Delete(data.Manifest);
        Refusal(data).IsStoreDamage.Should().BeTrue();
        Directory.Exists(path).Should().BeTrue();
    }

    [Fact]
    public void NewestSegment_Cut_IsRecoveredWithAReport()
    {
        using var data = new RealMemberData();
        data.Fill(keepsLog: false);
        var segment = NewestSegment(data);
        File.WriteAllBytes(segment, File.ReadAllBytes(segment)[..300]);
        Refusal(data).IsStoreDamage.Should().BeFalse();

        var stores = new UnwrittenStores(RocksOrderedStore.OpenForReading);
        using var recovered = RecoveredData.Open(new UnwrittenFiles(data.Files), stores, data.Options);
        recovered.LostEnd.Should().Contain(segment);
        recovered.Revision.Value.Should().BeInRange(106, 140);
    }

    /// <summary>RocksDB creates a store with several records of its manifest, and a crash may follow each.</summary>
    [Fact]
    public void FirstStart_EndedWhileTheStoreWasCreated_IsCompleted()
    {
        using var data = new RealMemberData();
        var identity = new WalIdentity(new ClusterId(1), new MemberId(2));
        var options = data.Options;
        WriteAheadLog
            .Open(data.Files, options.WalDirectory, options.Wal with { Identity = identity }, NoTrace.Instance, out _)
            .Dispose();
        data.Files.CreateDirectory(options.StoreDirectory);
        data.Stores.Open(StoreCatalog.Open(data.Files, data.Stores, options.StoreDirectory).Current).Dispose();
        var created = data.Read();
        var manifest = data.Manifest;
        // The manifest names each column family in a record of its own; a part of a record counts as none.
        foreach (var family in new[] { "tables"u8.ToArray(), "values"u8.ToArray() })
        {
            data.Write(created);
            File.WriteAllBytes(manifest, created[manifest][..created[manifest].AsSpan().IndexOf(family)]);
            data.Check();
            RealMemberData.Close(data.Start());
        }
    }

    [Fact]
    public void Remedy_IsAdded_AlsoIfThePathSpeaksOfARestore() =>
        Remedies.AddedTo("/restored/stores is damaged").Should().EndWith(Remedies.Rejoin);

    private static IEnumerable<(string Name, byte[]? Content)> Damages(byte[] content, Prng prng)
    {
        yield return ("missing", null);
        // A segment ends with unused zeros.
        var used = content.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
        if (used == 0)
            yield break;
        yield return ("empty", []);
        var at = prng.Below(used);
        yield return ($"cut at {at}", content[..at]);
        var changed = content.ToArray();
        at = prng.Below(used - 1);
        changed[at] ^= (byte)(1 << prng.Below(8));
        yield return ($"flipped at {at}", changed);
        // Zeros at the very end of a log cannot be told from a torn write.
        changed = content.ToArray();
        at = prng.Below(Math.Max(used - 1500, 1)) / 512 * 512;
        changed.AsSpan(at, Math.Min(512, used - at)).Clear();
        yield return ($"zeroed at {at}", changed);
    }

    private static bool IsRefused(RealMemberData data, string path, string because)
    {
        var before = data.Read();
        var found = FailureOf(data.Check);
        MustBeUnchanged(data, before, because);
        // Of a missing segment, only the sequence number may be known.
        var name = path.EndsWith(".wal", StringComparison.Ordinal)
            ? Path.GetFileName(path)[..17]
            : Path.GetFileName(path);
        if (found is not null)
            Remedies.AddedTo(found).Should().Contain(name, because).And.Contain("restore a backup", because);
        MemberRestore? member = null;
        if (FailureOf(() => member = data.Start()) is { } refusal)
        {
            found.Should().NotBeNull(because);
            refusal.Message.Should().Contain(name, because);
            refusal.IsStoreDamage.Should().Be(path.Contains("/db-", StringComparison.Ordinal), because);
            MustBeUnchanged(data, before, because);
            return true;
        }

        // A start does not read the values, but the check does.
        if (FailureOf(() => RealMemberData.HashOf(member!.Store.Store).Should().Be(data.Written, because)) is not null)
            found.Should().NotBeNull(because);
        RealMemberData.Close(member!);
        return false;
    }

    /// <summary>Requires that the check fails, and that the start fails, changes nothing and frees the log.</summary>
    private static StorageException Refusal(RealMemberData data)
    {
        var before = data.Read();
        Invoking(data.Check).Should().Throw<StorageException>();
        var refusal = Invoking(() => RealMemberData.Close(data.Start())).Should().Throw<StorageException>().Which;
        MustBeUnchanged(data, before, "the start was refused");
        WriteAheadLog.Hold(data.Files, data.Options.WalDirectory).Dispose();
        return refusal;
    }

    private static StorageException? FailureOf(Action action)
    {
        try
        {
            action();
            return null;
        }
        catch (StorageException failed)
        {
            return failed;
        }
    }

    private static void MustBeUnchanged(RealMemberData data, SortedDictionary<string, byte[]> before, string because)
    {
        var after = data.Read();
        after.Keys.Should().Equal(before.Keys, because);
        after.Keys.Where(path => !after[path].AsSpan().SequenceEqual(before[path])).Should().BeEmpty(because);
    }

    private static string NewestSegment(RealMemberData data) =>
        WriteAheadLog.NewestSegmentOf(data.Files, data.Options.WalDirectory)!;

    private static void CutToHalf(string path)
    {
        var content = File.ReadAllBytes(path);
        File.WriteAllBytes(path, content[..(content.Length / 2)]);
    }

    private static void FlipMiddle(string path)
    {
        var content = File.ReadAllBytes(path);
        content[content.Length / 2] ^= 1;
        File.WriteAllBytes(path, content);
    }
}
