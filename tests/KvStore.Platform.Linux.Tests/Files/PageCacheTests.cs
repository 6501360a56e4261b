namespace KvStore.Platform.Linux.Tests;

public sealed class PageCacheTests
{
    /// <summary>Each row has the pages of a piece, with 1 for those that are cached.</summary>
    [Theory]
    [InlineData("0000", false, 3)]
    [InlineData("1111", false, 3)]
    [InlineData("0011", false, 1)]
    [InlineData("1001011", false, 4)]
    [InlineData("010101010101010101010101", false, 22)]
    [InlineData("01010101010101010101010101", true, 25)]
    [InlineData("000000000000000000000000011", false, 24)]
    public void Piece_IsAwaitedAtItsLastMissingPage_AndReadWholeIfItHasManyGaps(
        string pages,
        bool startsAfresh,
        int awaitedPage
    )
    {
        var cached = pages.Select(static page => (byte)(page - '0')).ToArray();

        PageCache.PlanLoading(cached).Should().Be(new PieceLoading(startsAfresh, awaitedPage));
    }
}
