namespace KvStore.Archive.Tests;

/// <summary>kvctl reads what a simulated cluster has archived. No member runs.</summary>
[Trait("Tier", "e2e")]
public sealed class SavedArchiveTests : IAsyncDisposable
{
    private readonly ArchivingMember _ctl = new();

    public ValueTask DisposeAsync() => _ctl.DisposeAsync();

    [Fact]
    public async Task Log_NamesAMissingSegmentRightAfterTheOldestBase()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Write(2);
        var lost = archive.UntilArchived().Store.Names("/changes/")[1];
        archive.Store.Delete(lost);

        (await _ctl.CtlAsync("archive", "log", Save(archive))).Errors.Should().Be($"Error: {lost} is missing\n");
    }

    [Fact]
    public async Task Log_FromBeforeTheArchive_Warns()
    {
        var url = Save(new ArchivedCluster(1).UntilArchived());

        (await _ctl.CtlAsync("archive", "log", url, "--from", "2020-01-01 00:00Z"))
            .Errors.Should()
            .Contain("--from is before the archive begins");
        (await _ctl.CtlAsync("archive", "log", url, "--from", "2026-03-02 00:00Z")).Errors.Should().BeEmpty();
    }

    [Fact]
    public async Task TimeInAnArchiveThatEndsInTheFuture_Warns()
    {
        var archive = new ArchivedCluster(1).UntilArchived();
        archive.Of(archive.Leader).ClockError = TimeSpan.FromDays(100_000);
        archive.Write(1);

        (await _ctl.CtlAsync("archive", "get", Save(archive), "key1", "--at", "2027-01-01 00:00Z"))
            .Errors.Should()
            .Contain("has times in the future");
    }

    /// <summary>
    /// A base is a full copy of the store in the archive, and is uploaded in parts. In simulation seed 9401045, a
    /// member died while it uploaded a base. Another member deleted the parts as abandoned, and only then did the
    /// upload's last request arrive.
    /// </summary>
    [Fact]
    public void Base_ThatArrivesAfterItsPartsWereDeleted_IsPassedOver()
    {
        var archive = new ArchivedCluster(
            1,
            ArchivedCluster.Hurried with
            {
                BaseInterval = TimeSpan.FromSeconds(3),
            }
        ).UntilArchived();
        var older = archive.Store.Names("/parts/");
        archive.Write(1);
        archive.Cluster.Until(() => archive.Store.Names("/bases/").Count == 2, "a second base");

        archive.Store.Names("/parts/").Except(older).ToList().ForEach(archive.Store.Delete);

        archive.Restore().Should().Be(archive.State);
    }

    [Theory]
    [InlineData("/parts/")]
    [InlineData("/bases/")]
    public void DamagedNewestBase_IsNamedWithTheWayAroundIt(string folder)
    {
        var archive = new ArchivedCluster(
            1,
            ArchivedCluster.Hurried with
            {
                BaseInterval = TimeSpan.FromSeconds(3),
            }
        ).UntilArchived();
        var older = archive.Store.Names(folder);
        archive.Write(1);
        archive.Cluster.Until(() => archive.Store.Names("/bases/").Count == 2, "a second base");
        archive.Store.Objects[archive.Store.Names(folder).Except(older).First()][150] ^= 1;
        var newest = archive.Store.Names("/bases/")[1];

        Invoking(() => archive.Restore())
            .Should()
            .Throw<ArchiveException>()
            .WithMessage($"*; to start from an older base, move {newest} out of the archive");

        archive.Store.Delete(newest);
        archive.Restore().Should().Be(archive.State);
    }

    private string Save(ArchivedCluster archive) => archive.SaveTo(_ctl.Folder.Combine("archive"));
}
