using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc.Tests;

/// <summary>Tests what a restore writes into a store, and what a member checks in the store of a snapshot.</summary>
public sealed class StoredRevisionsTests
{
    private readonly StoreScript _script = new(seed: 1, keys: 5);
    private readonly StoreBatch _batch = new();

    [Fact]
    public void Compaction_IsReadAsItWasPut()
    {
        StoredRevisions.PutCompaction(_batch, new Revision(9), new Revision(4));
        _script.Disk.Write(_batch);
        StoredRevisions.ReadCompaction(_script.Disk).Should().Be((new Revision(9), new Revision(4)));
    }

    [Fact]
    public void Current_IsThatOfTheOpenedStore_AlsoAfterCompactionsAndABump()
    {
        for (var step = 0; step < 200; step++)
        {
            StoredRevisions.ReadCurrent(_script.Disk).Should().Be(_script.Store.Writer.Current);
            _script.Step();
        }

        StoredRevisions.PutCompaction(_batch, StoredRevisions.RevisionMax, Revision.Zero);
        _script.Disk.Write(_batch);
        StoredRevisions.ReadCurrent(_script.Disk).Should().Be(StoredRevisions.RevisionMax);
    }

    /// <summary>
    /// A restore with --bump-revision leaves an empty record in etcd. etcd's hash covers the bucket's name and that
    /// record's key.
    /// </summary>
    [Fact]
    public void Bump_IsInEtcdsHash_ButNotInThatForMembers()
    {
        StoredRevisions.PutCompaction(_batch, new Revision(9), new Revision(9));
        StoredRevisions.PutBump(_batch, new Revision(9));
        _script.Disk.Write(_batch);
        using var view = MvccStore.Open(_script.Disk, new MvccOptions(), new SilentTrace()).OpenView();
        var ofEtcd = view.BeginHash(Revision.Zero);
        var ofMembers = view.BeginHash(Revision.Zero, isForMembers: true);
        var offline = new OfflineHistory(_script.Disk).BeginHash(Revision.Zero);
        (ofEtcd.Next(1), ofMembers.Next(1), offline.Next(1)).Should().Be((true, true, true));
        offline.Value.Should().Be(ofEtcd.Value);
        (ofEtcd.Value, ofMembers.Value)
            .Should()
            .Be((Crc32C.Of([.. "key"u8, .. new byte[7], 9, (byte)'_', .. new byte[8]]), Crc32C.Of("key"u8)));
    }

    [Fact]
    public void Balance_OfAllRows_IsZero_AndARowWithAnImpossibleRevisionHasNone()
    {
        for (var i = 0; i < 10; i++)
            _script.Batch();
        var balances = new List<long>();
        using var scan = _script.Disk.Scan([], []);
        while (scan.MoveNext())
        {
            StoredRevisions.TryBalance(scan.Key, scan.Value, out var balance, out var revision).Should().BeTrue();
            balances.Add(balance);
            if (revision > Revision.Zero)
                StoredRevisions
                    .TryBalance(
                        [.. scan.Key[..^StoreKeys.RevisionBytes], .. new byte[StoreKeys.RevisionBytes]],
                        scan.Value,
                        out _,
                        out _
                    )
                    .Should()
                    .BeFalse();
        }

        balances.Should().Contain(static balance => balance > 0);
        balances.Sum().Should().Be(0);
    }
}
