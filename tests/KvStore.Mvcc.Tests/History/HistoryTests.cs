using KvStore.Primitives;

namespace KvStore.Mvcc.Tests;

/// <summary>Tests reading past events from a view, as lagging watchers do.</summary>
public sealed class HistoryTests
{
    /// <summary>
    /// W7, W11: reads random revision ranges in portions of random size while compacted versions are being deleted.
    /// Each event must come once and in order, with its previous version unless that is compacted. No revision may be
    /// split between portions.
    /// </summary>
    [Theory]
    [InlineData(1, 4)]
    [InlineData(2, 40)]
    [InlineData(3, 4)]
    [InlineData(4, 40)]
    [InlineData(5, 1)]
    [InlineData(6, 400)]
    public void ReadEvents_AnyPortions_GiveEveryEventOnceInOrder(ulong seed, int keys)
    {
        var script = new StoreScript(seed, keys);
        for (var round = 0; round < 80; round++)
        {
            script.Batch();
            if (round % 9 == 8)
                script.Compact();
            using var view = script.Store.OpenView();
            script.Store.Sweep.Next(3);
            var from = script.Prng.Between(Math.Max(1, script.Model.Compacted), script.Model.Current);
            var to = script.Prng.Between(from, script.Model.Current);
            Compare(script, view, from, to);
        }
    }

    [Theory]
    [InlineData("a", false)]
    [InlineData("b", true)]
    [InlineData("d", false)]
    public void WantedKeys_HaveTheStartOfARange_ButNotItsEnd(string key, bool isWanted) =>
        new WantedKeys([("b"u8.ToArray(), "d"u8.ToArray())]).Contains([(byte)key[0]]).Should().Be(isWanted);

    /// <summary>Returns a random mix of single keys, bounded ranges and open-ended ranges, which may overlap.</summary>
    private static List<(byte[] From, byte[]? To)> SomeRanges(StoreScript script)
    {
        var keys = script.Model.History(1, script.Model.Current).Select(static v => v.Key).Append([1]).ToArray();
        return
        [
            .. Enumerable
                .Range(0, 1 + script.Prng.Below(4))
                .Select(_ =>
                {
                    var from = keys[script.Prng.Below(keys.Length)];
                    var to = keys[script.Prng.Below(keys.Length)];
                    return (
                        from,
                        script.Prng.Chance(1, 6) ? null
                        : Order(from, to) < 0 ? to
                        : (byte[]?)[.. from, 0]
                    );
                }),
        ];
    }

    private static int Order(byte[] left, byte[] right) => left.AsSpan().SequenceCompareTo(right);

    private static void Compare(StoreScript script, MvccView view, long from, long to)
    {
        var compacted = view.Compacted.Value;
        var survivors = script.Model.Survivors(compacted);
        var ranges = script.Prng.Chance(1, 3) ? [([], null)] : SomeRanges(script);
        var expected = script
            .Model.History(from, to)
            .Where(v => v.Main > compacted || survivors.Contains(v))
            .Where(v =>
                ranges.Exists(range =>
                    Order(range.From, v.Key) <= 0 && (range.To is null || Order(v.Key, range.To) < 0)
                )
            )
            .ToList();
        var events = new List<KeyEvent>();
        for (var next = from; next <= to; )
        {
            var revisionsMax = 1 + script.Prng.Below(4);
            var portion = new List<KeyEvent>();
            var read = view.ReadEvents(
                new WantedKeys(ranges),
                new Revision(next),
                new Revision(to),
                revisionsMax,
                script.Prng.Below(200),
                withPrevious: true,
                portion
            );
            portion.Select(e => e.Revision.Main).Distinct().Count().Should().BeInRange(0, revisionsMax);
            Assert.All(portion, e => e.Revision.Main.Value.Should().BeInRange(next, read.Value - 1));
            read.Value.Should().BeGreaterThan(next);
            next = read.Value;
            events.AddRange(portion);
        }

        // Ignore versions that were overwritten within the compacted revision itself, because the compaction may or may
        // not have deleted them yet.
        events.RemoveAll(e =>
            e.Revision.Main.Value == compacted && !expected.Exists(v => v.Main == compacted && v.Sub == e.Revision.Sub)
        );
        events.Should().HaveCount(expected.Count);
        for (var i = 0; i < expected.Count; i++)
            StoreScript.CompareEvent(
                expected[i],
                events[i],
                expected[i].Main <= compacted ? null : script.Model.Before(expected[i])
            );
    }
}
