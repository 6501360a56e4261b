using System.Globalization;
using Google.Protobuf;

namespace KvStore.Ctl.Tests;

public sealed class FolderScanTests
{
    /// <summary>
    /// Lists folders of random keys, with random delimiters and permissions, and compares with a model that groups all
    /// keys. The fake store can overstate its key counts, which makes the scan use the short ranges that it uses for
    /// large folders.
    /// </summary>
    [Fact]
    public async Task Pages_HaveEveryReadableChildOnce()
    {
        for (var seed = 0; seed < 150; seed++)
        {
            var random = new Random(seed);
            string Text(int min, int max) => random.GetString("\0/0az\xfe\xff", random.Next(min, max + 1));
            var keys = Enumerable
                .Range(0, random.Next(1500))
                .Select(_ => Text(1, 6))
                .Distinct()
                .Order(StringComparer.Ordinal)
                .ToList();
            var prefix = Text(0, 1);
            var delimiter = Text(0, 2);
            string[] allowed = seed % 3 == 0 ? [.. Enumerable.Range(0, 8).Select(_ => Text(1, 2))] : [""];
            var store = new SortedKeys(keys.Count, index => keys[index])
            {
                Overstated = seed % 2 * 100_000,
                CallTime = TimeSpan.FromMilliseconds(random.Next(200)),
            };
            var expected =
                from key in keys
                where
                    key.StartsWith(prefix, StringComparison.Ordinal)
                    && allowed.Any(start => key.StartsWith(start, StringComparison.Ordinal))
                let found = delimiter == "" ? -1 : key.IndexOf(delimiter, prefix.Length, StringComparison.Ordinal)
                group found by found < 0 ? key : key[..(found + delimiter.Length)] into child
                select new FolderChild(GoText.ToBytes(child.Key), child.First() < 0 ? null : child.Count());

            var children = new List<FolderChild>();
            for (var from = ByteString.Empty; from is not null; )
            {
                (var page, from) = await store.Scan(prefix, delimiter, allowed).ReadAsync(from, CancellationToken.None);
                page.Count.Should().BeLessThanOrEqualTo(FolderScan.ChildrenMax);
                children.AddRange(page);
            }

            children.Should().Equal(expected, $"seed {seed}");
        }
    }

    /// <summary>
    /// etcd visits all keys of a requested range to count them, whatever the limit. So the scan asks for short ranges
    /// in which it expects the next subfolder. Otherwise, one page of a listing of a thousand subfolders would visit 95
    /// million keys.
    /// </summary>
    [Theory]
    [InlineData("000000", 100, 1)]
    [InlineData("0/0/0/0/0/0", 10, 25)]
    [InlineData("00/0000", 100, 250)]
    [InlineData("team-000/000", 100, 250)]
    [InlineData("00000/0", 100, 100)]
    public async Task Page_OfAMillionKeys_CostsFewCallsAndVisits(string form, int children, int callsMax)
    {
        var store = new SortedKeys(1_000_000, index => index.ToString(form, CultureInfo.InvariantCulture));
        (await store.Scan("", "/", [""]).ReadAsync(ByteString.Empty, CancellationToken.None))
            .Children.Should()
            .HaveCount(children);
        store.Calls.Should().BeLessThanOrEqualTo(callsMax);
        store.Visited.Should().BeLessThan(7_000_000);
    }

    [Fact]
    public async Task Page_OfASlowCluster_EndsEarly()
    {
        var store = new SortedKeys(1_000_000, index => $"{index:000/000}")
        {
            CallTime = TimeSpan.FromMilliseconds(200),
        };
        var page = await store.Scan("", "/", [""]).ReadAsync(ByteString.Empty, CancellationToken.None);
        (page.Children.Count, page.Next).Should().Be((3, GoText.ToBytes("0020")));
    }

    /// <summary>
    /// The console's key tree expands a folder's only child automatically. If a slow cluster cut the listing short, the
    /// tree would offer to load more rows instead.
    /// </summary>
    [Fact]
    public async Task Page_OfOneChild_IsCompleteHoweverSlowTheClusterIs()
    {
        var store = new SortedKeys(1_000_000, index => $"/m/{index:000000}") { CallTime = TimeSpan.FromSeconds(5) };
        var page = await store.Scan("/", "/", [""]).ReadAsync(ByteString.Empty, CancellationToken.None);
        page.Children.Should().Equal(new FolderChild(GoText.ToBytes("/m/"), 1_000_000));
        page.Next.Should().BeNull();
    }
}
