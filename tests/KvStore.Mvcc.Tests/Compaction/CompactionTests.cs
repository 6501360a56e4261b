using System.Text;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Mvcc.Tests;

/// <summary>Tests the data left by a compaction, step by step; the seeded tests cover the combinations.</summary>
public sealed class CompactionTests
{
    private readonly SilentTrace _trace = new();
    private readonly SimulatedStoreProvider _disk = new(new Prng(1), new SimulatedStoreOptions());
    private IOrderedStore _rows;
    private MvccStore _store;

    public CompactionTests()
    {
        _rows = _disk.Open("db");
        _store = MvccStore.Open(_rows, new MvccOptions(), _trace);
    }

    /// <summary>
    /// M9: a compaction keeps the version that is live at its revision and all newer versions, and removes older
    /// versions.
    /// </summary>
    [Fact]
    public void Sweep_LiveKey_KeepsItsVersionAtTheCompactedRevision()
    {
        Put("a"); // revision 2
        Put("a"); // revision 3
        Put("b"); // revision 4
        Put("a"); // revision 5
        Compact(4);
        Stored().Should().Equal("3_0", "4_0", "5_0");
        using var view = _store.OpenView();
        view.TryGet("a"u8, new Revision(4), out var version).Should().BeTrue();
        version.Modified.Should().Be(new ItemRevision(new Revision(3), 0));
        version.Version.Should().Be(2);
    }

    /// <summary>M9: a key that was deleted before the compacted revision leaves nothing on disk or in memory.</summary>
    [Fact]
    public void Sweep_DeletedBelow_LeavesNothing()
    {
        Put("a");
        Delete("a"); // revision 3
        Put("b"); // revision 4
        Compact(4);
        Stored().Should().Equal("4_0");
        _store.State.Slabs.Records.Used.Should().Be(1);
    }

    /// <summary>M9: a watch that starts at the compacted revision must still get a delete of that revision.</summary>
    [Fact]
    public void Sweep_DeletedAtTheCompactedRevision_KeepsTheDeleteUntilTheNextOne()
    {
        Put("a");
        Delete("a"); // revision 3
        Compact(3);
        Stored().Should().Equal("3_0");
        using (var view = _store.OpenView())
        {
            var events = new List<KeyEvent>();
            view.ReadEvents(WantedKeys.All, new Revision(3), new Revision(3), 10, 1000, withPrevious: true, events);
            var deleted = events.Should().ContainSingle().Which;
            deleted.Type.Should().Be(KeyEventType.Delete);
            // W11: the version before the delete is compacted, so the event has no prev_kv.
            deleted.Previous.Should().BeNull();
        }

        Put("b"); // revision 4
        Compact(4);
        Stored().Should().Equal("4_0");
    }

    /// <summary>
    /// M9: if a key is deleted before the compacted revision and put again after it, only the put remains.
    /// </summary>
    [Fact]
    public void Sweep_DeletedBelowAndCreatedAbove_KeepsTheNewLife()
    {
        Put("a");
        Delete("a"); // revision 3
        Put("b"); // revision 4
        Put("a"); // revision 5
        Compact(4);
        Stored().Should().Equal("4_0", "5_0");
        using var view = _store.OpenView();
        view.TryGet("a"u8, new Revision(4), out _).Should().BeFalse();
        view.TryGet("a"u8, Revision.Zero, out _).Should().BeTrue();
    }

    /// <summary>M13, M9: delete and put of one key in the compacted transaction both stay, in order.</summary>
    [Fact]
    public void Sweep_DeletedAndPutAgainInTheCompactedTransaction_KeepsBoth()
    {
        Put("a");
        _store.Writer.BeginTxn();
        _store.Writer.DeleteRange("a"u8, []);
        _store.Writer.Put("a"u8, "again"u8, LeaseId.None);
        _store.Writer.DeleteRange("a"u8, []);
        var put = _store.Writer.Put("a"u8, "once more"u8, LeaseId.None);
        _store.Writer.EndTxn();
        _store.Writer.Commit();
        put.Previous.Should().BeNull();
        Compact(3);
        Stored().Should().Equal("3_0", "3_1", "3_2", "3_3");
        Put("b");
        Compact(4);
        Stored().Should().Equal("3_3", "4_0");
    }

    /// <summary>
    /// New read views see a compaction at once. The deletion of compacted versions (the sweep) waits for older views,
    /// which may still read those versions.
    /// </summary>
    [Fact]
    public void Sweep_ViewOpenedBeforeTheCompaction_WaitsUntilItCloses()
    {
        Put("a");
        Put("a");
        var old = _store.OpenView();
        Schedule(3);
        using var after = _store.OpenView();
        after.Compacted.Should().Be(new Revision(3));
        _store.Sweep.Next(100).Should().Be(SweepProgress.WaitingForViews);
        old.TryGet("a"u8, new Revision(2), out var version).Should().BeTrue();
        var pair = new ByteWriter();
        old.CopyKeyValue(version, pair);
        old.Dispose();
        _store.Sweep.Next(100).Should().Be(SweepProgress.Finished);
        Stored().Should().Equal("3_0");
        _store.Sweep.Next(100).Should().Be(SweepProgress.Idle);
    }

    /// <summary>
    /// M11: two pending compactions delete their old versions in order, and each is reported as finished separately.
    /// </summary>
    [Fact]
    public void Sweep_TwoCompactionsScheduled_FinishesBothInOrder()
    {
        for (var i = 0; i < 6; i++)
            Put("a"); // revisions 2 to 7
        Schedule(3);
        _store.Sweep.Next(1).Should().Be(SweepProgress.More);
        Schedule(6);
        _store.Sweep.Next(10).Should().Be(SweepProgress.Finished);
        (_store.Sweep.Finished, _store.Sweep.Scheduled).Should().Be((new Revision(3), new Revision(6)));
        _store.Sweep.Next(10).Should().Be(SweepProgress.Finished);
        Stored().Should().Equal("6_0", "7_0");
        _trace.Events.Where(e => e.Kind == TraceKind.CompactionFinished).Select(e => e.A).Should().Equal(3UL, 6UL);
    }

    /// <summary>
    /// M10: a scheduled compaction counts as finished only when all its old versions are deleted, even across a
    /// restart.
    /// </summary>
    [Fact]
    public void Sweep_RestartedInTheMiddle_Resumes()
    {
        for (var i = 0; i < 10; i++)
            Put("a"); // revisions 2 to 11
        Schedule(9);
        _store.Sweep.Next(3).Should().Be(SweepProgress.More);
        Restart();
        (_store.Sweep.Finished, _store.Sweep.Scheduled).Should().Be((Revision.Zero, new Revision(9)));
        _store.Writer.Compacted.Should().Be(new Revision(9));
        _store.Sweep.Next(100).Should().Be(SweepProgress.Finished);
        Stored().Should().Equal("9_0", "10_0", "11_0");
        Restart();
        _store.Sweep.Next(100).Should().Be(SweepProgress.Idle);
    }

    /// <summary>M8: a compaction at the current revision must not lose that revision, even if no key is left.</summary>
    [Fact]
    public void Open_EverythingDeletedAndCompacted_KeepsTheRevision()
    {
        Put("a");
        Delete("a"); // revision 3
        Compact(3);
        Restart();
        _store.Writer.Current.Should().Be(new Revision(3));
        Put("b");
        _store.Writer.Current.Should().Be(new Revision(4));
    }

    /// <summary>
    /// A compaction's work depends on the number of versions that it removes, not on the size of the store.
    /// </summary>
    [Fact]
    public void Sweep_LittleGarbageInALargeStore_TakesOneStep()
    {
        for (var i = 0; i < 3000; i++)
            Put($"key-{i}");
        Put("key-7");
        Put("key-8");
        Schedule(_store.Writer.Current.Value);
        _store.Sweep.Next(3).Should().Be(SweepProgress.Finished);
    }

    private void Put(string key) => InTxn(writer => writer.Put(Encoding.ASCII.GetBytes(key), "value"u8, LeaseId.None));

    private void Delete(string key) => InTxn(writer => writer.DeleteRange(Encoding.ASCII.GetBytes(key), []));

    private void InTxn(Action<MvccWriter> act)
    {
        _store.Writer.BeginTxn();
        act(_store.Writer);
        _store.Writer.EndTxn();
        _store.Writer.Commit();
    }

    private void Schedule(long revision)
    {
        _store.Writer.ScheduleCompact(new Revision(revision));
        _store.Writer.Commit();
    }

    private void Compact(long revision)
    {
        Schedule(revision);
        _store.Sweep.Next(1000).Should().Be(SweepProgress.Finished);
        // The index memory of the deleted versions is freed only by the next commit.
        _store.Writer.Commit();
    }

    private void Restart()
    {
        _rows.Dispose();
        _rows = _disk.Open("db");
        _store = MvccStore.Open(_rows, new MvccOptions(), _trace);
    }

    private List<string> Stored()
    {
        var stored = new List<string>();
        using var scan = _rows.Scan("R"u8, "S"u8);
        while (scan.MoveNext())
            stored.Add(StoreKeys.ReadRevisionKey(scan.Key).ToString());
        return stored;
    }
}
