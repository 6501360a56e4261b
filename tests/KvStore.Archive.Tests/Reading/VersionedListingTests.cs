using KvStore.Primitives;
using KvStore.Simulation;

namespace KvStore.Archive.Tests;

/// <summary>
/// In a versioned bucket, each deleted object leaves a delete marker that a listing has to scan. Listings must avoid
/// these markers, and still find every object.
/// </summary>
public sealed class VersionedListingTests
{
    private const ulong History = ArchivedCluster.DefaultHistory;
    private const int Last = 20_000;

    private readonly MemoryArchiveStore _store = new() { DeleteMarkers = new(StringComparer.Ordinal) };

    [Fact]
    public void MembersAndReaders_PassFewMarkers_AlsoAfterARestart_AndLeaveNothingBehind()
    {
        var options = ArchivedCluster.Hurried with { Retention = TimeSpan.FromSeconds(10) };
        var archive = new ArchivedCluster(1, options, store: _store).UntilArchived();
        archive.Write(110);
        var member = archive.Leader;
        member.Kill();
        archive.Start(member);
        archive.Write(2);
        archive.Run(60);
        archive.ShouldBeWholeAndCurrent();

        Markers(ArchiveNames.Segments).Should().BeGreaterThan(200);
        Passed(ArchiveNames.Segments).Should().BeLessThan(140);
        Passed(ArchiveNames.Parts).Should().BeLessThan(Markers(ArchiveNames.Parts) / 2);
        _store.Names("/changes/").Should().ContainSingle();
        _store.Names("/parts/").DistinctBy(static name => name[..^8]).Should().HaveSameCount(_store.Names("/bases/"));
    }

    [Fact]
    public void Catalog_HasEveryObject_WithoutPassingOldMarkers()
    {
        AddBase(resume: 19_004);
        for (var first = 1; first < 19_900; first += 10)
            Add(Merged(first, first + 9), isLive: first > 18_500 && first != 19_101);
        // Segments (numbered batches of changes) are normally merged and then deleted. Here ten old segments remain
        // because damage prevented their merge, and 600 recent segments are merged but not deleted yet.
        AddSegments(static number => number is (>= 19_101 and <= 19_110) or > 19_300);

        var catalog = ShouldListAll();

        catalog.FindMissing(catalog.Bases[0], new BaseManifest([], Revision.Zero, Revision.Zero)).Should().BeNull();
        Passed(ArchiveNames.Segments).Should().BeLessThan(2000);
        Passed(ArchiveNames.Merged).Should().BeLessThan(Markers(ArchiveNames.Merged) / 2);
    }

    [Fact]
    public void Catalog_HasAMergedObjectThatBeginsLongBeforeTheBase()
    {
        AddBase(resume: 19_004);
        Add(Merged(5, 19_500), isLive: true);
        AddSegments(static number => number > 19_500);

        ShouldListAll().Changes[0].First.Should().Be(5);
    }

    [Fact]
    public void Catalog_HasTheSegmentsOfAWithdrawnObject_FarFromTheEnd()
    {
        AddBase(resume: 1);
        foreach (var name in new[] { Merged(1, 995), Merged(996, 1005), Merged(1006, Last - 1) })
            Add(name, isLive: true);
        _store.Objects[ArchiveNames.OfWithdrawal(History, Merged(996, 1005))] = [];
        AddSegments(static number => number is (>= 996 and <= 1005) or Last);

        ShouldListAll().Changes.Should().HaveCount(13);
    }

    private static string Merged(long first, long last) =>
        ArchiveNames.OfMerged(History, first, last, DateTime.UnixEpoch);

    private ArchiveCatalog ShouldListAll()
    {
        var catalog = ArchiveCatalog.Read(_store, History);
        catalog.Bytes.Should().Be(_store.UsedBytes);
        return catalog;
    }

    private void AddBase(long resume)
    {
        var at = new ArchivePosition(new LogIndex(1), new Revision(1), DateTime.UnixEpoch);
        Add(ArchiveNames.OfBase(History, resume, span: 1, at, id: 0xFEDCBA9876543210), isLive: true);
    }

    private void AddSegments(Func<int, bool> isLive)
    {
        for (var number = 1; number <= Last; number++)
            Add(ArchiveNames.OfSegment(History, number), isLive(number));
    }

    private void Add(string name, bool isLive)
    {
        if (isLive)
            _store.Objects[name] = [0];
        else
            _store.DeleteMarkers!.Add(name);
    }

    private int Markers(string kind) => _store.DeleteMarkers!.Count(name => name.Split('/')[1] == kind);

    private int Passed(string kind) => _store.PassedMarkersMax[ArchiveNames.Folder(History, kind)];
}
