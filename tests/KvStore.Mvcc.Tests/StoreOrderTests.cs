using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Mvcc.Tests;

public sealed class StoreOrderTests
{
    [Theory]
    [InlineData(0, 1, 1)]
    [InlineData(1, 1, 1)]
    [InlineData(300, 1, 1000)]
    [InlineData(300, 1000, 1)]
    [InlineData(5000, 300, 300)]
    [InlineData(5000, long.MaxValue / 2, int.MaxValue)]
    public void Sort_GivesTheOrderOfRevisions_AndKeepsEachPairWhole(int count, long mains, long subs)
    {
        var random = new Random(1);
        // The lowest revision has a carry ahead in each digit.
        const long MainMin = 0xff_ff_f0;
        var pairs = new UnreadPair[count];
        for (var i = 0; i < count; i++)
        {
            var revision = new ItemRevision(new Revision(MainMin + random.NextInt64(mains)), random.NextInt64(subs));
            pairs[i] = new UnreadPair(revision, new ValuePlace(Start: i, Length: 1));
        }

        var expected = pairs.OrderBy(static pair => pair.Revision).ToArray();

        StoreOrder.Sort<UnreadPair>(pairs);

        pairs.Should().Equal(expected);
    }
}
