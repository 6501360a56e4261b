using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// Watchers that resume at different revisions, as those of an API server do after its connection broke.
/// </summary>
public sealed class ResumingTests
{
    private const int Revisions = 600;

    private readonly WatchFixture _fixture = new(new WatchLaneOptions { Prng = new Prng(1), SliceRevisionsMax = 10 })
    {
        BatchMax = 1000,
    };

    public ResumingTests()
    {
        for (var i = 1; i < Revisions; i++)
            _fixture.Put("busy");
        _fixture.Put("quiet");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    [InlineData(100)]
    public void Watchers_AtAnyRevisions_ShareOneReadOfTheHistory(int streamCount)
    {
        var prng = new Prng(7);
        var streams = Enumerable.Range(0, streamCount).Select(_ => _fixture.OpenStream()).ToArray();
        for (var i = 0; i < 100; i++)
            streams[i % streamCount].Request("quiet", start: prng.Between(1, Revisions));
        _fixture.Run();

        streams.Sum(static stream => stream.ReadAll().Sum(static response => response.Events.Count)).Should().Be(100);
        _fixture
            .Store.RevisionsRead.Should()
            .BeLessThan(Revisions * 12 / 10, "only one step in eight may read ahead of the others");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Watcher_ThatIsALittleBehind_DoesNotWaitForALongHistory(bool sharesTheStream)
    {
        var far = _fixture.OpenStream();
        var near = sharesTheStream ? far : _fixture.OpenStream();
        far.Request("other", start: 1);
        near.Request("quiet", start: Revisions);
        for (var step = 0; step < 8; step++)
            _fixture.Step();

        var events = 0;
        while (near.TryRead() is { } response)
            events += response.Events.Count;
        events.Should().Be(1);
        _fixture.Store.RevisionsRead.Should().BeLessThan(Revisions / 2);
    }
}
