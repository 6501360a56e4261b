using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Mvcc.Tests;

/// <summary>
/// Applies the same seeded random operations to a store and to the model, and compares their answers to every kind of
/// read.
/// </summary>
internal sealed class StoreScript
{
    private readonly Prng _prng;
    private readonly List<(MvccView View, long Current, long Compacted)> _views = [];
    private readonly byte[][] _keys;
    private readonly ByteWriter _bytes = new();
    private readonly IOrderedStoreProvider _provider;
    private readonly string _directory;

    /// <summary>
    /// The current and the compacted revision after each batch, indexed by the batch's consistent index.
    /// </summary>
    private readonly List<(long Current, long Compacted)> _batches = [(1, 0)];

    public StoreScript(ulong seed, int keys, SimulatedStoreOptions? options = null)
        : this(seed, keys, new SimulatedStoreProvider(new Prng(seed), options ?? new SimulatedStoreOptions()), "db") { }

    public StoreScript(ulong seed, int keys, IOrderedStoreProvider provider, string directory)
    {
        _prng = new Prng(seed);
        _provider = provider;
        _directory = directory;
        Disk = _provider.Open(_directory);
        Store = Open();
        _keys = MakeKeys(keys);
    }

    public IOrderedStore Disk { get; private set; }

    public MvccStore Store { get; private set; }

    public KeyModel Model { get; } = new();

    public Prng Prng => _prng;

    public SilentTrace Trace { get; } = new();

    public void Step()
    {
        switch (_prng.Below(20))
        {
            case < 12:
                Batch();
                break;
            case 12 or 13:
                OpenView();
                break;
            case 14 when _views.Count > 0:
                CloseView(_prng.Below(_views.Count));
                break;
            case 15:
                Compact();
                break;
            case 16 when _prng.Chance(1, 4):
                Disk.Flush();
                break;
            case 16 or 17:
                Store.Sweep.Next(1 + _prng.Below(8));
                break;
            default:
                foreach (var (view, current, compacted) in _views)
                    Compare(view, current, compacted, samples: 2);
                break;
        }
    }

    public void OpenView()
    {
        _views.Add((Store.OpenView(), Model.Current, Model.Compacted));
        Compare(_views[^1].View, Model.Current, Model.Compacted, samples: 6);
    }

    public void CloseView(int index)
    {
        Compare(_views[index].View, _views[index].Current, _views[index].Compacted, samples: 6);
        _views[index].View.Dispose();
        _views.RemoveAt(index);
    }

    public void CloseViews()
    {
        while (_views.Count > 0)
            CloseView(0);
    }

    /// <summary>Restarts the store cleanly, so that no write is lost.</summary>
    public void Restart()
    {
        CloseViews();
        Disk.Dispose();
        Reopen();
        ((int)Store.ConsistentIndex.Value).Should().Be(_batches.Count - 1);
        OpenView();
    }

    /// <summary>
    /// Simulates a crash, which loses a suffix of the unflushed writes. The model is rolled back to the consistent
    /// index that the store still has (M1).
    /// </summary>
    public void Crash()
    {
        CloseViews();
        ((SimulatedStoreProvider)_provider).Crash();
        Reopen();
        var survived = (int)Store.ConsistentIndex.Value;
        _batches.RemoveRange(survived + 1, _batches.Count - survived - 1);
        Model.ForgetAfter(_batches[^1].Current, _batches[^1].Compacted);
        OpenView();
    }

    private void Reopen()
    {
        Disk = _provider.Open(_directory);
        Store = Open();
    }

    public CommittedBatch Commit()
    {
        MetaRecords.PutConsistent(Store.Writer.Batch, new LogIndex((ulong)_batches.Count), new Term(3));
        var committed = Store.Writer.Commit();
        _batches.Add((committed.After.Value, Store.Writer.Compacted.Value));
        return committed;
    }

    public void Batch()
    {
        var before = Model.Current;
        var changes = new List<KeyModel.Version>();
        for (var txns = 1 + _prng.Below(3); txns > 0; txns--)
        {
            changes.AddRange(Txn());
            // A compaction is an entry like any other and can be in the middle of a batch.
            if (_prng.Chance(1, 30))
                ScheduleCompact();
        }

        var committed = Commit();
        committed.Before.Value.Should().Be(before);
        committed.After.Value.Should().Be(Model.Current);
        committed.Events.Length.Should().Be(changes.Count);
        for (var i = 0; i < changes.Count; i++)
            CompareEvent(changes[i], committed.Events.Span[i], Model.Before(changes[i]));
    }

    public void Compact()
    {
        ScheduleCompact();
        Commit();
    }

    private void ScheduleCompact()
    {
        if (Model.Compacted >= Model.Current)
            return;
        var revision = _prng.Between(Math.Max(1, Model.Compacted + 1), Model.Current);
        Store.Writer.ScheduleCompact(new Revision(revision));
        Model.Compact(revision);
    }

    public void SweepToEnd()
    {
        while (Store.Sweep.Next(5) is var progress && progress != SweepProgress.Idle)
            progress.Should().NotBe(SweepProgress.WaitingForViews);
        Store.Sweep.Finished.Should().Be(Store.Sweep.Scheduled);
    }

    /// <summary>
    /// Finishes all compactions, and compares the store with the model. One more batch is needed to free the deleted
    /// versions' memory. That batch may schedule another compaction, which is finished too.
    /// </summary>
    public void SettleAndCompare()
    {
        SweepToEnd();
        Batch();
        SweepToEnd();
        Commit();
        CompareAtRest();
    }

    /// <summary>
    /// Checks for leaks when no read view is open and no compaction is pending. The memory must hold only what the
    /// index tree refers to, and the store only the model's versions.
    /// </summary>
    public void CompareAtRest()
    {
        _views.Should().BeEmpty();
        Store.HasOpenViews.Should().BeFalse();
        var slabs = Store.State.Slabs;
        var audit = IndexAudit.Of(slabs, Store.State.Tree.Root);
        slabs.Leaves.Used.Should().Be(audit.Leaves);
        slabs.Inners.Used.Should().Be(audit.Inners);
        slabs.Records.Used.Should().Be(audit.Records);
        slabs.Keys.UsedBytes.Should().Be(audit.Keys.Sum(key => (long)(4 + slabs.Keys[key].Length + 7) / 8 * 8));
        var survivors = Model.Survivors(Model.Compacted);
        audit.Records.Should().Be(survivors.Count);
        Store.Writer.RetainedBytes.Should().Be(survivors.Sum(v => v.Stored().Length));
        RowsOf('R').Should().Equal(survivors.Select(v => Convert.ToHexString(v.Stored())));
        RowsOf('k').Should().HaveCount(survivors.Count);
    }

    public void Compare(MvccReader reader, long current, long compacted, int samples)
    {
        reader.Current.Value.Should().Be(current);
        reader.Compacted.Value.Should().Be(compacted);
        for (; samples > 0; samples--)
        {
            var at = _prng.Chance(1, 2) ? 0 : _prng.Between(Math.Max(1, compacted), current);
            var effective = at == 0 ? current : at;
            CompareKey(reader, _keys[_prng.Below(_keys.Length)], at, effective);
            var (key, end) = RandomRange();
            CompareRange(reader, key, end, at, effective);
        }
    }

    public List<KeyModel.Version> Txn()
    {
        var writer = Store.Writer;
        var changes = new List<KeyModel.Version>();
        var main = Model.Current + 1;
        writer.BeginTxn();
        for (var operations = _prng.Below(4); operations > 0; operations--)
        {
            var made = _prng.Chance(1, 4) ? Delete(main, changes.Count) : Put(main, changes.Count);
            Model.Apply(main, made);
            changes.AddRange(made);
            Compare(writer, changes.Count > 0 ? main : main - 1, Model.Compacted, samples: 1);
        }

        var result = writer.EndTxn();
        result.Changed.Should().Be(changes.Count > 0);
        result.Revision.Value.Should().Be(Model.Current);
        return changes;
    }

    /// <summary>The values of a table's rows, in order.</summary>
    public List<string> RowsOf(char table)
    {
        var rows = new List<string>();
        using var scan = Disk.Scan([(byte)table], [(byte)(table + 1)]);
        while (scan.MoveNext())
            rows.Add(Convert.ToHexString(scan.Value));
        return rows;
    }

    private List<KeyModel.Version> Put(long main, int sub)
    {
        var key = _keys[_prng.Below(_keys.Length)];
        var value = new byte[_prng.Below(4) == 0 ? 0 : _prng.Below(30)];
        _prng.Fill(value);
        var lease = _prng.Chance(1, 3) ? _prng.Between(-5, 5) : 0;
        var previous = Model.Get(key, long.MaxValue);
        var put = new KeyModel.Version(
            key,
            main,
            sub,
            previous?.Created ?? main,
            (previous?.Count ?? 0) + 1,
            lease,
            value
        );
        var result = Store.Writer.Put(key, value, new LeaseId(lease));
        result.Modified.Should().Be(new ItemRevision(new Revision(main), sub));
        CompareMeta(previous, result.Previous);
        return [put];
    }

    private List<KeyModel.Version> Delete(long main, int sub)
    {
        var (key, end) = RandomRange();
        var expected = Model.Range(key, end, long.MaxValue);
        var deleted = Store.Writer.DeleteRange(key, end);
        deleted.Should().HaveCount(expected.Count);
        for (var i = 0; i < expected.Count; i++)
        {
            deleted[i].Key.ToArray().Should().Equal(expected[i].Key);
            CompareMeta(expected[i], deleted[i].Previous);
        }

        return [.. expected.Select((v, i) => new KeyModel.Version(v.Key, main, sub + i, 0, 0, 0, []))];
    }

    private void CompareKey(MvccReader reader, byte[] key, long at, long effective)
    {
        var expected = Model.Get(key, effective);
        reader.TryGet(key, new Revision(at), out var version).Should().Be(expected is not null);
        reader.Count(key, end: [], new Revision(at)).Should().Be(expected is null ? 0 : 1);
        if (expected is not null)
            ComparePair(reader, expected, version);
    }

    private void CompareRange(MvccReader reader, byte[] key, byte[] end, long at, long effective)
    {
        var expected = Model.Range(key, end, effective);
        reader.Count(key, end, new Revision(at)).Should().Be(expected.Count);
        if (at == 0)
            reader
                .Measure(key, end)
                .Should()
                .Be(new RangeSize(expected.Count, expected.Sum(version => version.Key.Length + version.Value.Length)));
        var cursor = reader.Seek(key, end, new Revision(at));
        foreach (var version in expected)
        {
            cursor.MoveNext().Should().BeTrue();
            cursor.Key.ToArray().Should().Equal(version.Key);
            ComparePair(reader, version, cursor.Version);
        }

        cursor.MoveNext().Should().BeFalse();
        cursor.MoveNext().Should().BeFalse();
    }

    private void ComparePair(MvccReader reader, KeyModel.Version expected, KeyVersion version)
    {
        CompareMeta(expected, version);
        _bytes.Clear();
        reader.CopyKeyValue(version, _bytes);
        _bytes.ToArray().Should().Equal(expected.Stored());
    }

    private static void CompareMeta(KeyModel.Version? expected, KeyVersion? actual)
    {
        (actual is null).Should().Be(expected is null);
        if (expected is null || actual is not { } version)
            return;
        version
            .Should()
            .Be(
                new KeyVersion(
                    new ItemRevision(new Revision(expected.Main), expected.Sub),
                    new Revision(expected.Created),
                    expected.Count,
                    new LeaseId(expected.Lease),
                    expected.Stored().Length
                )
            );
    }

    public static void CompareEvent(KeyModel.Version expected, KeyEvent actual, KeyModel.Version? previous)
    {
        actual.Type.Should().Be(expected.IsDelete ? KeyEventType.Delete : KeyEventType.Put);
        actual.Revision.Should().Be(new ItemRevision(new Revision(expected.Main), expected.Sub));
        actual.Key.ToArray().Should().Equal(expected.Key);
        actual.KeyValue.ToArray().Should().Equal(expected.EventPair());
        Assert.Equal(
            previous is null ? null : new ItemRevision(new Revision(previous.Main), previous.Sub),
            actual.Previous?.Revision
        );
        Assert.Equal(previous?.Stored().Length, actual.Previous?.Bytes);
    }

    private (byte[] Key, byte[] End) RandomRange()
    {
        var key = _keys[_prng.Below(_keys.Length)];
        return _prng.Below(5) switch
        {
            0 => (key, []),
            1 => (key, [0]),
            2 => ([0], [0]),
            _ => (key, _keys[_prng.Below(_keys.Length)]),
        };
    }

    /// <summary>
    /// Generates awkward keys: they are prefixes of each other, contain 0x00 and 0xff, and some share a long prefix.
    /// </summary>
    private byte[][] MakeKeys(int count)
    {
        byte[] alphabet = [0, 1, (byte)'a', (byte)'b', 0xff];
        var keys = new SortedSet<byte[]>(ByteOrder.Instance);
        while (keys.Count < count)
        {
            var key = new byte[1 + _prng.Below(2 + (int)Math.Log2(count))];
            for (var i = 0; i < key.Length; i++)
                key[i] = alphabet[_prng.Below(alphabet.Length)];
            keys.Add(_prng.Chance(1, 3) ? [.. "/registry/pods/"u8, .. key] : key);
        }

        return [.. keys];
    }

    private MvccStore Open() =>
        MvccStore.Open(Disk, new MvccOptions { EventBlockBytes = 256 }, Trace ?? new SilentTrace());
}
