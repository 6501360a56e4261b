using System.Diagnostics;
using System.Globalization;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// Three members whose keys nearly fill their memory, with the default election timeout. A budget of 4096 MiB takes
/// about ten million keys. Sorted ranges and large values leave large arrays as garbage, so the whole heap is collected
/// again and again (ADR 0048).
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class LargeHeapTests(ITestOutputHelper output)
{
    private const string FullCollections = "dotnet_gc_collections_total{gc_heap_generation=\"gen2\"}";
    private const string Paused = "dotnet_gc_pause_time_seconds_total";

    /// <summary>The most operations that a transaction may have by default.</summary>
    private const int PutsAtOnce = 128;

    private const int KeysInGroup = 100_000;
    private const int CollectionsMin = 10;

    private static readonly string? _budget = Environment.GetEnvironmentVariable("KVSTORE_HEAP_MB");

    public static bool IsAskedFor => _budget is not null;

    [Fact(Skip = "set KVSTORE_HEAP_MB", SkipUnless = nameof(IsAskedFor))]
    public async Task Collections_OfANearlyFullHeap_CauseNoElection()
    {
        var mebibytes = long.Parse(_budget!, CultureInfo.InvariantCulture);
        using var cluster = await StartAsync([mebibytes, mebibytes, mebibytes], electionMilliseconds: 1000);
        using var http = new HttpClient();
        var channels = Enumerable.Range(0, 3).Select(cluster.OpenChannel).ToArray();
        var term = await TermAsync(channels[0]);
        var meters = cluster.Members.Select(member => new Meter(http, member)).ToArray();
        var time = Stopwatch.StartNew();
        try
        {
            var keys = await WhileMeasuringAsync(
                meters,
                FillAsync(channels, () => meters.Any(static meter => meter.Page?["kvstore_memory_keys_ratio"] >= 0.9))
            );
            output.WriteLine(
                $"{keys} keys in {mebibytes} MiB after {time.Elapsed}, in term {await TermAsync(channels[0])}"
            );
            Array.ForEach(meters, meter => output.WriteLine(meter.TakeReport()));

            time.Restart();
            bool IsOver() =>
                meters.All(static meter => meter.Collections >= CollectionsMin)
                || time.Elapsed > TimeSpan.FromMinutes(10);
            var lists = await WhileMeasuringAsync(
                meters,
                Task.WhenAll(channels.Select(channel => MakeGarbageAsync(channel, keys, IsOver)))
            );
            output.WriteLine($"{lists.Sum()} sorted lists in {time.Elapsed}");
            meters
                .Should()
                .OnlyContain(static meter => meter.Collections >= CollectionsMin, "the load must cause collections");
        }
        finally
        {
            Array.ForEach(meters, meter => output.WriteLine(meter.TakeReport()));
            foreach (var member in cluster.Members)
                output.WriteLine($"{member.Name} logged:\n{Stalls(member)}");
            cluster.AssertAllLive();
        }

        (await TermAsync(channels[0])).Should().Be(term);
    }

    private static async Task<ulong> TermAsync(GrpcChannel channel) =>
        (await PutAsync(channel, "term", Bytes(""))).Header.RaftTerm;

    /// <summary>Returns the log lines that show whether the disk, the store or the heap caused an election.</summary>
    private static string Stalls(ServerProcess member) =>
        string.Join(
            '\n',
            member
                .Process.Errors.Split('\n')
                .Where(static line => line.Contains("stalled") || line.Contains("lost leader"))
        );

    private static string GroupOf(long key) =>
        string.Create(CultureInfo.InvariantCulture, $"/registry/{key / KeysInGroup:D5}/");

    private static async Task<T> WhileMeasuringAsync<T>(Meter[] meters, Task<T> load)
    {
        await Task.WhenAll(meters.Select(meter => meter.RunUntilAsync(load)));
        return await load;
    }

    /// <summary>
    /// Writes keys of 100 bytes at full speed, and returns their number. A write that times out is retried.
    /// </summary>
    private static async Task<long> FillAsync(GrpcChannel[] channels, Func<bool> isFull)
    {
        var keys = 0L;
        await Task.WhenAll(
            Enumerable
                .Range(0, 12)
                .Select(async writer =>
                {
                    while (!isFull())
                    {
                        var txn = new TxnRequest();
                        var end = Interlocked.Add(ref keys, PutsAtOnce);
                        for (var key = end - PutsAtOnce; key < end; key++)
                            txn.Success.Add(
                                new RequestOp
                                {
                                    RequestPut = new PutRequest
                                    {
                                        Key = Bytes(GroupOf(key) + key.ToString("D84", CultureInfo.InvariantCulture)),
                                    },
                                }
                            );
                        await EventuallyAsync(() => LargeEffectTests.TxnAsync(channels[writer % channels.Length], txn));
                    }
                })
        );
        return keys;
    }

    /// <summary>
    /// Makes garbage with sorted lists and large puts, and returns the number of lists. No call may fail.
    /// </summary>
    private static async Task<int> MakeGarbageAsync(GrpcChannel channel, long keys, Func<bool> isOver)
    {
        var lists = 0;
        var value = Noise(500_000);
        for (; !isOver(); lists++)
        {
            var list = All(GroupOf((long)lists * KeysInGroup % keys));
            list.SortTarget = RangeRequest.Types.SortTarget.Mod;
            list.SortOrder = RangeRequest.Types.SortOrder.Descend;
            await Task.WhenAll(PutAsync(channel, "large", value), RangeAsync(channel, list));
        }

        return lists;
    }

    /// <summary>
    /// Scrapes a member five times a second. The total GC pause time between two scrapes is an upper bound for any
    /// single pause.
    /// </summary>
    private sealed class Meter(HttpClient http, ServerProcess member)
    {
        private double _collectionsBefore;
        private double _pauseMax;
        private double _fillMax;

        public MetricsPage? Page { get; private set; }

        /// <summary>The number of full garbage collections since the last report.</summary>
        public double Collections => (Page?[FullCollections] ?? 0) - _collectionsBefore;

        public async Task RunUntilAsync(Task load)
        {
            using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
            while (!load.IsCompleted && await poll.WaitForNextTickAsync())
            {
                var page = await MetricsPage.ReadAsync(http, member);
                _pauseMax = Math.Max(_pauseMax, page[Paused] - (Page ?? page)[Paused]);
                _fillMax = Math.Max(_fillMax, page["dotnet_gc_heap_size_bytes"] / page["dotnet_gc_heap_limit_bytes"]);
                Page = page;
            }
        }

        public string TakeReport()
        {
            var report =
                $"{member.Name}: {Collections} full collections, the longest pause at most {_pauseMax * 1000:0} ms, the heap up to {_fillMax:P0} full";
            _collectionsBefore += Collections;
            _pauseMax = 0;
            _fillMax = 0;
            return report;
        }
    }
}
