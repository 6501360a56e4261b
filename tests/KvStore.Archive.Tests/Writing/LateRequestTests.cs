using KvStore.Platform;

namespace KvStore.Archive.Tests;

/// <summary>
/// Tests requests that reach the archive's store long after they were sent, as those of a frozen member do (AR-8 in
/// ARCHIVE-FORMAT.md).
/// </summary>
public sealed class LateRequestTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void DeletionOfAMergedObject_ThatArrivesAgain_LosesNothing(bool wasDamaged)
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Fill(40);
        archive.UntilArchived().Store.CapacityBytes = wasDamaged ? long.MaxValue : archive.Store.UsedBytes + 20_000;
        archive.Run(310);
        var deleted = archive
            .Of(archive.Leader)
            .Events.Where(static happened => happened.Kind == ArchiveEvent.Merged)
            .Select(static happened => happened.Detail)
            .ToList();
        if (wasDamaged)
        {
            deleted = [deleted[^1]];
            archive.Store.Objects[deleted[0]][150] ^= 1;
            archive.Run(300);
        }

        archive.Store.Objects.Should().NotContainKeys(deleted);
        archive.Store.CapacityBytes = long.MaxValue;
        // The restart makes the leader forget which objects it has deleted from the archive.
        archive.RestartIdle(archive.Leader);
        archive.Run(700);
        archive.Fill(5);
        archive.Run(700);

        deleted.ForEach(archive.Store.Delete);

        archive.ShouldBeWholeAndCurrent();
        archive.Store.Names("/changes/").Should().ContainSingle("the segments are merged under other names");
    }

    [Fact]
    [Trait("Tier", "e2e")]
    public void MergedObject_WhoseDeletionIsOnItsWay_ReplacesNoSegment()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Fill(40);
        archive.UntilArchived().Store.CapacityBytes = archive.Store.UsedBytes + 20_000;
        var late = new List<string>();
        archive.Store.HeldDeletions = late;
        archive.Run(310);
        archive.Store.HeldDeletions = null;
        archive.Store.CapacityBytes = long.MaxValue;
        archive.Run(1000);
        archive.Fill(5);
        archive.Run(1000);

        late.ForEach(archive.Store.Delete);
        archive.Run(2 * 3600);

        late.Should().NotBeEmpty();
        archive.ShouldBeWholeAndCurrent();
        archive.Health(archive.Leader).Gaps.Should().Be(0);
        archive.Store.Names("/changes/").Should().ContainSingle("the segments are merged under other names");
    }

    /// <summary>
    /// Segments (batches of changes) are deleted a grace period after they were merged into a larger object. If a
    /// second merged object replaces the first, that period starts again, because the member that created the second
    /// object may still delete it.
    /// </summary>
    [Fact]
    public void Segments_InAnotherMergedObject_GetTheWholeGraceAgain()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Write(3);
        archive.Run(310);
        var merged = archive.Store.Names("/merged/").Single();
        var segments = archive.Store.Names("/changes/");
        var last = archive.Read(reader => reader.ReadSegments(reader.Catalog.Changes[^2])[^2].Header);
        archive.Store.Objects[ArchiveNames.OfMerged(archive.History, 1, last.Number, last.Time)] =
        [
            .. segments[..(int)last.Number].SelectMany(name => archive.Store.Objects[name]),
        ];
        archive.Store.Delete(merged);

        archive.Run(300);

        archive.Store.Objects.Should().ContainKeys(segments);
    }

    /// <summary>
    /// In a full archive store, a member may withdraw (delete early) an object into which it merged segments of
    /// changes. It may do so only once, because an earlier release deletes the segments a fixed time after their first
    /// merge.
    /// </summary>
    [Fact]
    public void Segments_AreWithdrawnOnlyOnce()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Fill(40);
        archive.UntilArchived().Store.CapacityBytes = archive.Store.UsedBytes + 20_000;
        archive.Run(310);
        var withdrawn = archive.Store.Names("/withdrawn/");
        archive.RestartIdle(archive.Leader);

        archive.Run(30);

        archive.Health(archive.Leader).Problem.Should().StartWith("the store has no room for merging");
        archive.Store.Names("/withdrawn/").Should().NotBeEmpty().And.Equal(withdrawn);
    }

    [Fact]
    public void Base_ThatArrivesJustBeforeItsWithdrawal_KeepsItsParts()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried);
        archive.Put();
        var late = archive.UntilArchived().Store.Copy();
        var itself = late.Names("/bases/").Single();
        archive.Store.Delete(itself);
        archive.Store.BeforeUpload = name =>
        {
            if (name.Contains("/withdrawn/", StringComparison.Ordinal))
                archive.Store.Objects[itself] = late.Objects[itself];
        };

        archive.Run(15);

        archive.Store.Objects.Should().ContainKey(itself).And.ContainKeys(late.Names("/parts/"));
    }

    /// <summary>
    /// Some object stores report that they are full with an error that KvStore sees only as an I/O failure.
    /// </summary>
    [Theory]
    [InlineData(StorageFailure.NoSpace)]
    [InlineData(StorageFailure.Io)]
    public void UnfinishedUpload_IsDeleted_AlsoIfTheStoreTakesNoWithdrawal(StorageFailure failure)
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried).UntilArchived();
        var part = ArchiveNames.OfPart(archive.History, 1, 0);
        archive.Store.Objects[part] = [1];
        archive.Store.BeforeUpload = _ => throw new StorageException(failure, "no more uploads");

        archive.Run(15);

        archive.Store.Objects.Should().NotContainKey(part);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void FirstBase_ThatArrivesAfterItsPartsWereDeleted_IsPassedOver(bool onePartArrivesToo)
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried, ArchivedCluster.KeysOf('1')).UntilArchived();
        archive.Fill(10);
        var older = archive.Store.Names("/bases/").Concat(archive.Store.Names("/parts/")).ToList();
        archive.Keys = ArchivedCluster.KeysOf('2', '1');
        archive.Cluster.Until(() => archive.Store.Names("/bases/").Count == 2, "a base with several parts");
        var late = archive.Store.Copy();
        var itself = late.Names("/bases/")[1];
        var part = late.Names("/parts/").Except(older).First();
        archive.Leader.Kill();
        older.Append(itself).ToList().ForEach(archive.Store.Delete);
        archive.Start(archive.Cluster.Members[0]);
        archive.Write(15);
        archive.Store.Objects.Should().NotContainKey(part);

        archive.Store.Objects[itself] = late.Objects[itself];
        if (onePartArrivesToo)
            archive.Store.Objects[part] = late.Objects[part];

        archive.UntilArchived().ShouldBeWholeAndCurrent();
    }

    [Fact]
    public void Member_ThatFreezesAfterAListing_DeletesNoUploadThatWentOn()
    {
        var archive = new ArchivedCluster(1, ArchivedCluster.Hurried).UntilArchived();
        string Part(ulong upload, int number) => ArchiveNames.OfPart(archive.History, upload, number);
        archive.Store.Objects[Part(1, 0)] = [1];
        archive.Run(2);
        archive.Store.Objects[Part(2, 0)] = [1];
        while (archive.Store.Objects.ContainsKey(Part(1, 0)))
            archive.Run(0.001);

        archive.Of(archive.Leader).HangsUntil = archive.Cluster.World.Now + TimeSpan.FromSeconds(10);
        archive.Run(10);
        archive.Store.Objects[Part(2, 1)] = [1];
        archive.Run(1);

        archive.Store.Objects.Should().ContainKey(Part(2, 0));
    }

    [Fact]
    public void Withdrawals_OfMergedObjectsExpire_AndExpiredBasesLeaveNone()
    {
        var archive = new ArchivedCluster(
            1,
            ArchivedCluster.Hurried with
            {
                Retention = TimeSpan.FromSeconds(10),
            }
        ).UntilArchived();
        archive.Store.Objects[
            ArchiveNames.OfWithdrawal(archive.History, ArchiveNames.OfMerged(archive.History, 1, 2, archive.Time))
        ] = [];

        archive.Write(60);

        archive.Of(archive.Leader).Events.Should().Contain(static happened => happened.Kind == ArchiveEvent.Expired);
        archive.Store.Names("/withdrawn/").Should().BeEmpty();
    }
}
