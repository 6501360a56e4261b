using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>Tests the headers of a watcher's responses when one response cannot take all its events (WA-6).</summary>
public sealed class CutResponseTests
{
    private readonly WatchLaneOptions _options = new() { Prng = new Prng(1) };

    [Fact]
    public void Response_CutForItsSize_HasItsLastEventsRevision() =>
        CatchUp(_options with { FrameBytesMax = 1 }).Should().Equal("0@2: a=1@2", "0@5: a=2@4");

    [Fact]
    public void Response_CutByTheReadOfTheHistory_HasItsLastEventsRevision() =>
        CatchUp(_options with { SliceBytesMax = 1 })[0].Should().Be("0@2: a=1@2");

    [Fact]
    public void Response_CutForLackOfMemory_HasItsLastEventsRevision() =>
        CatchUp(_options with { PassBytesMax = 1 }).Should().Equal("0@2: a=1@2", "0@5: a=2@4");

    [Fact]
    public void Response_WithAllEvents_HasTheStoresRevision() => CatchUp(_options).Should().Equal("0@5: a=1@2 a=2@4");

    private static string[] CatchUp(WatchLaneOptions options)
    {
        var fixture = new WatchFixture(options);
        fixture.Put("a", "1");
        fixture.Put("other", "1");
        fixture.Put("a", "2");
        fixture.Put("other", "2");
        var stream = fixture.OpenStream();
        stream.Create("a", start: 1);
        return stream.ReadAll().Show();
    }
}
