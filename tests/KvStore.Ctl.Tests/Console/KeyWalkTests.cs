using System.Diagnostics;
using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

public sealed class KeyWalkTests : IDisposable
{
    private readonly FakeTimeWithRealTimers _time = new();
    private readonly ScanPace _pace;

    public KeyWalkTests() => _pace = new ScanPace(_time);

    public void Dispose() => _pace.Dispose();

    /// <summary>
    /// Reads random ranges of random keys in batches, and compares with a model that filters all keys. The fake store
    /// can overstate its key counts, which makes <c>KeyWalk</c> narrow its requests as it does for a large store.
    /// </summary>
    [Fact]
    public async Task Walk_HasEveryKeyOfItsRangesOnce()
    {
        for (var seed = 0; seed < 100; seed++)
        {
            var random = new Random(seed);
            string Text(int min, int max) => random.GetString("\0/0az\xfe\xff", random.Next(min, max + 1));
            var keys = Enumerable
                .Range(0, random.Next(4000))
                .Select(_ => Text(0, 1) + "\xffstem" + Text(0, 5))
                .Distinct()
                .Order(StringComparer.Ordinal)
                .ToList();
            string[] prefixes = seed % 3 == 0 ? [.. Enumerable.Range(0, 4).Select(_ => Text(1, 1))] : [""];
            var store = new SortedKeys(keys.Count, index => keys[index]) { Overstated = seed % 2 * 100_000 };
            var ranges = ScanRange.Union(prefixes.Select(prefix => ScanRange.Prefix(GoText.ToBytes(prefix))));

            var batches = await new KeyWalk(store.ReadAsync, _pace, withValues: false)
                .ReadAsync(ranges, CancellationToken.None)
                .ToListAsync();

            var expected = keys.Where(key => prefixes.Any(prefix => key.StartsWith(prefix, StringComparison.Ordinal)));
            batches
                .SelectMany(batch => batch.Entries)
                .Select(entry => GoText.OfBytes(entry.Key))
                .Should()
                .Equal(expected, $"seed {seed}");
        }
    }

    /// <summary>
    /// etcd visits all keys of a requested range to count them, whatever the limit. If every call asked for all
    /// remaining keys, etcd would visit 500 million keys.
    /// </summary>
    [Theory]
    [InlineData("000000")]
    [InlineData("/pods/team-000/a-long-name-of-a-pod-000")]
    [Trait("Tier", "e2e")]
    public async Task Walk_OfAMillionKeys_CostsFewCallsAndVisits(string form)
    {
        var store = new SortedKeys(1_000_000, index => index.ToString(form, CultureInfo.InvariantCulture));
        var sizes = await WalkAll(store.ReadAsync).Select(batch => batch.Entries.Count).ToListAsync();
        (sizes.Sum(), sizes.Max()).Should().Be((1_000_000, KeyWalk.BatchKeysMax));
        store.Calls.Should().BeLessThan(1500);
        store.Visited.Should().BeLessThan(25_000_000);
    }

    [Fact]
    public async Task Walk_OfLargeValues_ShrinksItsBatches()
    {
        var store = new SortedKeys(200, index => $"{index:000}");
        var megabyte = ByteString.CopyFrom(new byte[1 << 20]);
        var limits = new List<long>();
        var keys = await WalkAll(ReadAsync).SelectMany(batch => batch.Entries).CountAsync();
        (keys, limits[0], limits.Skip(1).Max()).Should().Be((200, 100L, 8L));

        async Task<RangeResponse> ReadAsync(RangeRequest request, CancellationToken cancellation)
        {
            limits.Add(request.Limit);
            var answer = await store.ReadAsync(request, cancellation);
            foreach (var entry in answer.Kvs)
                entry.Value = megabyte;
            return answer.Kvs.Count <= 64
                ? answer
                : throw new GrpcException(new GrpcStatus(StatusCode.ResourceExhausted, "too large"));
        }
    }

    [Fact]
    public async Task Pace_RunsOneCallAtATime_AndRestsAsLongAsItTook()
    {
        var answer = new TaskCompletionSource<long>();
        var first = _pace.RunAsync(() => answer.Task, CancellationToken.None);
        var second = _pace.RunAsync(() => Task.FromResult(Stopwatch.GetTimestamp()), CancellationToken.None);
        second.IsCompleted.Should().BeFalse();
        _time.Advance(TimeSpan.FromMilliseconds(300));
        answer.SetResult(Stopwatch.GetTimestamp());
        // The pause should last 300 ms. The test allows 20 ms less, because the system's timers are coarser than the
        // stopwatch.
        Stopwatch
            .GetElapsedTime((await first).Answer, (await second).Answer)
            .Should()
            .BeGreaterThan(TimeSpan.FromMilliseconds(280));
    }

    private IAsyncEnumerable<KeyBatch> WalkAll(KeyReader read) =>
        new KeyWalk(read, _pace, withValues: true).ReadAsync(
            [ScanRange.Prefix(ByteString.Empty)],
            CancellationToken.None
        );
}
