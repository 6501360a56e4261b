using System.Text;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Mvcc.Tests;

public sealed class MvccWriterTests
{
    private readonly SimulatedStoreProvider _disk;
    private readonly IOrderedStore _rows;
    private readonly MvccStore _store;
    private int _writesUntilFailure = int.MaxValue;

    public MvccWriterTests()
    {
        var options = new SimulatedStoreOptions
        {
            BeforeCall = call =>
            {
                if (call == StoreCall.Write && --_writesUntilFailure < 0)
                    throw new StorageException(StorageFailure.NoSpace, "the test's disk is full");
            },
        };
        _disk = new SimulatedStoreProvider(new Prng(1), options);
        _rows = _disk.Open("db");
        _store = MvccStore.Open(_rows, new MvccOptions(), new SilentTrace());
    }

    [Fact]
    public void Open_StoreOfAnEarlierLayout_IsRefused()
    {
        var batch = new StoreBatch();
        batch.Put("r-revision"u8, "value"u8);
        _rows.Write(batch);

        var refusal = Invoking(() => MvccStore.Open(_rows, new MvccOptions(), new SilentTrace()))
            .Should()
            .ThrowExactly<StorageException>()
            .Which;
        refusal.Message.Should().Contain("save a snapshot with 0.1.0");
    }

    [Fact]
    public void Open_EmptyStore_IsAtRevisionOne()
    {
        _store.Writer.Current.Should().Be(new Revision(1));
        _store.ConsistentIndex.Should().Be(LogIndex.Zero);
        using var view = _store.OpenView();
        (view.Current, view.Compacted).Should().Be((new Revision(1), Revision.Zero));
        view.Count([0], [0], Revision.Zero).Should().Be(0);
    }

    [Fact]
    public void EndTxn_NothingChanged_ConsumesNoRevision()
    {
        _store.Writer.BeginTxn();
        _store.Writer.DeleteRange([0], [0]).Should().BeEmpty();
        _store.Writer.EndTxn().Should().Be(new TxnResult(new Revision(1), Changed: false));
    }

    /// <summary>
    /// M13: the delete and the put get consecutive sub-revisions, and the key's version restarts at 1.
    /// </summary>
    [Fact]
    public void Put_AfterADeleteInTheSameTxn_BeginsANewLife()
    {
        InTxn(writer => writer.Put("a"u8, "1"u8, LeaseId.None));
        InTxn(writer =>
        {
            writer.Current.Should().Be(new Revision(2));
            writer.DeleteRange("a"u8, []).Should().ContainSingle();
            writer.Current.Should().Be(new Revision(3));
            var put = writer.Put("a"u8, "2"u8, LeaseId.None);
            put.Should().Be(new PutOutcome(new ItemRevision(new Revision(3), 1), null));
        });
        using var view = Commit();
        view.TryGet("a"u8, Revision.Zero, out var version).Should().BeTrue();
        (version.Created, version.Version).Should().Be((new Revision(3), 1L));
    }

    /// <summary>
    /// W11: prev_kv is what was live before the revision, not what the same transaction put there (as etcd 3.5.30 told
    /// its watchers).
    /// </summary>
    [Fact]
    public void Event_OfAKeyPutAndDeletedInOneTxn_HasTheVersionBeforeTheTxn()
    {
        InTxn(writer => writer.Put("a"u8, "1"u8, LeaseId.None));
        InTxn(writer =>
        {
            writer.Put("a"u8, "2"u8, LeaseId.None);
            writer.Put("b"u8, "1"u8, LeaseId.None);
            writer.DeleteRange("a"u8, "c"u8);
        });
        var events = _store.Writer.Commit().Events.ToArray();
        var first = new ItemRevision(new Revision(2), 0);
        ItemRevision?[] expected = [null, first, null, first, null];
        events.Select(one => one.Previous?.Revision).Should().Equal(expected);

        using var view = _store.OpenView();
        var history = new List<KeyEvent>();
        view.ReadEvents(WantedKeys.All, new Revision(2), new Revision(3), 10, 1000, withPrevious: true, history);
        history.Select(one => one.Previous?.Revision).Should().Equal(expected);
    }

    /// <summary>
    /// M14: the writer reads its own uncommitted writes, but views do not see them before the commit.
    /// </summary>
    [Fact]
    public void TryGet_UncommittedPut_IsSeenByTheWriterOnly()
    {
        InTxn(writer => writer.Put("a"u8, "1"u8, new LeaseId(7)));
        using (var before = _store.OpenView())
            before.TryGet("a"u8, Revision.Zero, out _).Should().BeFalse();
        _store.Writer.TryGet("a"u8, Revision.Zero, out var version).Should().BeTrue();
        var pair = new ByteWriter();
        _store.Writer.CopyKeyValue(version, pair);
        var stored = Protocol.Mvcc.KeyValue.Parser.ParseFrom(pair.WrittenSpan);
        (stored.Value.ToStringUtf8(), stored.Lease).Should().Be(("1", 7L));
        using var view = Commit();
        view.TryGet("a"u8, Revision.Zero, out _).Should().BeTrue();
    }

    /// <summary>
    /// M1: the keys and the state machine's own records, such as the consistent index, are stored in one atomic write.
    /// </summary>
    [Fact]
    public void Commit_WithTheStateMachinesRecords_IsOneWrite()
    {
        InTxn(writer => writer.Put("a"u8, "1"u8, LeaseId.None));
        InTxn(writer => writer.Put("b"u8, "1"u8, LeaseId.None));
        MetaRecords.PutConsistent(_store.Writer.Batch, new LogIndex(5), new Term(2));
        _writesUntilFailure = 1;
        Commit().Dispose();
        _disk.Crash();
        // The crash keeps or loses the single write as a whole, so the revision must match the consistent index.
        var survived = MvccStore.Open(_disk.Open("db"), new MvccOptions(), new SilentTrace());
        survived
            .Writer.Current.Should()
            .Be(survived.ConsistentIndex == new LogIndex(5) ? new Revision(3) : new Revision(1));
    }

    /// <summary>
    /// M5: if the store fails to write a batch, no part of the batch is stored or visible to readers. A restart finds
    /// the state before the batch.
    /// </summary>
    [Fact]
    public void Commit_StoreFails_NothingIsVisible()
    {
        InTxn(writer => writer.Put("a"u8, "1"u8, LeaseId.None));
        Commit().Dispose();
        InTxn(writer => writer.Put("a"u8, "2"u8, LeaseId.None));
        MetaRecords.PutConsistent(_store.Writer.Batch, new LogIndex(9), new Term(1));
        _writesUntilFailure = 0;
        Invoking(() => _store.Writer.Commit()).Should().ThrowExactly<StorageException>();
        using (var view = _store.OpenView())
        {
            view.Current.Should().Be(new Revision(2));
            view.TryGet("a"u8, Revision.Zero, out var version).Should().BeTrue();
            version.Version.Should().Be(1);
        }

        _writesUntilFailure = int.MaxValue;
        _disk.Crash();
        var restarted = MvccStore.Open(_disk.Open("db"), new MvccOptions(), new SilentTrace());
        restarted.ConsistentIndex.Should().NotBe(new LogIndex(9));
    }

    /// <summary>A closed view must not be read, because its memory may have been reused.</summary>
    [Fact]
    public void View_ReadAfterClosing_BreaksAnInvariant()
    {
        var view = _store.OpenView();
        view.Dispose();
        view.Dispose();
        Invoking(() => view.Count([0], [0], Revision.Zero)).Should().ThrowExactly<InvariantBrokenException>();
    }

    /// <summary>
    /// M7: higher layers refuse compacted and future revisions. If such a read slips through, it must not be answered
    /// from freed memory.
    /// </summary>
    [Fact]
    public void Read_OutsideTheReadableRevisions_BreaksAnInvariant()
    {
        for (var i = 0; i < 3; i++)
            InTxn(writer => writer.Put("a"u8, "1"u8, LeaseId.None));
        _store.Writer.ScheduleCompact(new Revision(3));
        using var view = Commit();
        view.TryGet("a"u8, new Revision(3), out _).Should().BeTrue();
        Invoking(() => view.TryGet("a"u8, new Revision(2), out _)).Should().ThrowExactly<InvariantBrokenException>();
        Invoking(() => view.TryGet("a"u8, new Revision(5), out _)).Should().ThrowExactly<InvariantBrokenException>();
    }

    [Fact]
    public void PairWithoutItsValue_IsWrittenAndMeasuredAsProtobufDoes()
    {
        InTxn(writer => writer.Put("key"u8, "value"u8, new LeaseId(300)));
        InTxn(writer => writer.Put("key"u8, "other"u8, new LeaseId(300)));
        _store.Writer.TryGet("key"u8, Revision.Zero, out var version).Should().BeTrue();
        var written = new ByteWriter();
        KeyValueWire.WriteKeyOnly(written, "key"u8, version);

        var pair = Protocol.Mvcc.KeyValue.Parser.ParseFrom(written.WrittenSpan);
        (pair.Key.ToStringUtf8(), pair.CreateRevision, pair.ModRevision, pair.Version).Should().Be(("key", 2, 3, 2));
        pair.Lease.Should().Be(300);
        KeyValueWire.SizeOfKeyOnly("key"u8, version).Should().Be(pair.CalculateSize());
    }

    [Fact]
    public void KeyAt_CountsLiveKeysOrTheirBytes()
    {
        static byte[] Key(int number) => Encoding.ASCII.GetBytes($"{number:0000}");
        for (var i = 0; i < 3000; i++)
            InTxn(writer => writer.Put(Key(i), "value!"u8, LeaseId.None));
        InTxn(writer => writer.DeleteRange(Key(0), Key(100)));
        using var view = Commit();
        for (var position = 0; position < 2900; position += 7)
        {
            view.KeyAt(position, inBytes: false).ToArray().Should().Equal(Key(100 + position));
            view.KeyAt(10 * position, inBytes: true).ToArray().Should().Equal(Key(100 + position));
        }
    }

    [Fact]
    public void OpenViews_CountsThoseOfTheSameState()
    {
        using var first = Commit();
        using (_store.OpenView())
            first.OpenViews.Should().Be(2);
        first.OpenViews.Should().Be(1);
    }

    [Fact]
    public void Sweep_IsBehind_OnlyIfACompactionWaitsForAnother()
    {
        for (var i = 0; i < 10; i++)
            InTxn(writer => writer.Put("key"u8, "value"u8, LeaseId.None));
        _store.Writer.ScheduleCompact(new Revision(8));
        _store.Writer.Commit();
        _store.Sweep.IsBehind.Should().BeFalse();
        _store.Sweep.Next(1).Should().Be(SweepProgress.More);
        _store.Sweep.IsBehind.Should().BeFalse();
        _store.Writer.ScheduleCompact(new Revision(9));
        _store.Writer.Commit();
        _store.Sweep.IsBehind.Should().BeTrue();
    }

    /// <summary>
    /// The index is rebuilt from stored rows that are sorted by key bytes followed by a revision. So if one key is a
    /// prefix of another, their rows can interleave.
    /// </summary>
    [Fact]
    public void Open_RowsOfAKeyAmongThoseOfALongerOne_BuildsTheSameIndex()
    {
        byte[][] keys =
        [
            "a"u8.ToArray(),
            [(byte)'a', 0],
            [(byte)'a', 0, 0, 0, 0, 0, 0, 0],
            [(byte)'a', 0, 0, 0, 0, 0, 0, 0, 0, 9],
        ];
        for (var round = 0; round < 40; round++)
        {
            foreach (var key in keys)
                InTxn(writer => writer.Put(key, Encoding.ASCII.GetBytes($"{round}"), LeaseId.None));
        }

        InTxn(writer => writer.DeleteRange(keys[1], []));
        Commit().Dispose();
        var expected = Picture(_store);
        _rows.Dispose();
        var reopened = MvccStore.Open(_disk.Open("db"), new MvccOptions(), new SilentTrace());
        Picture(reopened).Should().Equal(expected);
        reopened.Writer.RetainedBytes.Should().Be(_store.Writer.RetainedBytes);
        IndexAudit.Of(reopened.State.Slabs, reopened.State.Tree.Root);
    }

    private static List<string> Picture(MvccStore store)
    {
        var picture = new List<string>();
        using var view = store.OpenView();
        for (var at = 2; at <= view.Current.Value; at++)
        {
            for (var cursor = view.Seek([0], [0], new Revision(at)); cursor.MoveNext(); )
                picture.Add($"{at} {Convert.ToHexString(cursor.Key)} {cursor.Version}");
        }

        return picture;
    }

    private void InTxn(Action<MvccWriter> act)
    {
        _store.Writer.BeginTxn();
        act(_store.Writer);
        _store.Writer.EndTxn();
    }

    private MvccView Commit()
    {
        _store.Writer.Commit();
        return _store.OpenView();
    }
}
