using System.Diagnostics;
using System.Globalization;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static KvStore.Server.Tests.SmallMembers;

namespace KvStore.Server.Tests;

/// <summary>
/// Runs each member in its own cgroup, whose memory limit the member must detect. Needs root and the native (AOT) build
/// of the server.
/// </summary>
[Collection(nameof(WholeMachine))]
[Trait("Tier", "soak")]
public sealed class ContainerTests(ITestOutputHelper output)
{
    private const string Skipped = "set KVSTORE_MEMORY_SECONDS";
    private const int Keys = 10_000;
    private const int Watches = 1_000;
    private const int PutsPerSecond = 500;

    private static readonly string? _seconds = Environment.GetEnvironmentVariable("KVSTORE_MEMORY_SECONDS");

    private long _puts;
    private long _watchedPuts;
    private long _events;
    private long _lists;

    public static bool IsAskedFor => _seconds is not null;

    private static TimeSpan Length => TimeSpan.FromSeconds(int.Parse(_seconds!, CultureInfo.InvariantCulture));

    /// <summary>Nothing is compacted, so the index holds every version. No call may fail.</summary>
    [Fact(Skip = Skipped, SkipUnless = nameof(IsAskedFor))]
    public async Task ThreeMembersOf128MiB_WithTls_ServePutsWatchesAndLists()
    {
        using var cluster = await StartAsync([128, 128, 128], inGroups: true, hasTls: true);
        var channels = Enumerable.Range(0, 99).Select(i => cluster.OpenChannel(i % 3)).ToArray();
        await Parallel.ForAsync(0, Keys, new ParallelOptions { MaxDegreeOfParallelism = 50 }, async (key, _) =>
            await PutAsync(channels[key % 3], KeyOf(key), Noise(4096, key))
        );
        var watches = await Task.WhenAll(
            Enumerable.Range(0, Watches).Select(key => WatchAsync(channels[key % channels.Length], key))
        );
        var reading = watches.Select(CountEventsAsync).ToArray();

        var time = Stopwatch.StartNew();
        await Task.WhenAll([
                .. Enumerable.Range(0, 50).Select(writer => WriteAsync(channels[writer], writer, writers: 50, time)),
                .. Enumerable.Range(0, 3).Select(member => ListAsync(channels[member], time)),
            ])
            .ContinueWith(
                load =>
                {
                    // Check for a crashed member first, because its log explains more than the errors of the failed
                    // calls.
                    cluster.AssertAllLive();
                    return load;
                },
                TaskScheduler.Default
            )
            .Unwrap();
        output.WriteLine(
            $"{_puts} puts and {_lists} lists in {time.Elapsed}; at most {cluster.PeakBytes / Mebi} MiB of its own for a member"
        );
        await Until.TrueAsync(
            () =>
                Volatile.Read(ref _events) >= _watchedPuts
                || reading.Any(static task => task.IsCompleted)
                || time.Elapsed >= 2 * Length,
            Timeout.InfiniteTimeSpan
        );

        cluster.AssertAllLive();
        _events.Should().Be(_watchedPuts);
        _puts.Should().BeGreaterThanOrEqualTo((long)(0.95 * PutsPerSecond * Length.TotalSeconds));
        Array.ForEach(watches, static watch => watch.Dispose());
    }

    /// <summary>
    /// The fixed seed gives a load in which snapshots and slow watchers read large values while clients write such
    /// values. That load takes memory outside the .NET heap.
    /// </summary>
    [Theory(Skip = Skipped, SkipUnless = nameof(IsAskedFor))]
    [InlineData(128, 1, 1688136543)]
    [InlineData(128, 1, null)]
    [InlineData(1024, 4, null)]
    public async Task HostileMix_EndsNoMember(long mebibytes, int scale, int? fixedSeed)
    {
        var given = Environment.GetEnvironmentVariable("KVSTORE_SEED");
        var seed = fixedSeed ?? (given is null ? Random.Shared.Next() : int.Parse(given, CultureInfo.InvariantCulture));
        output.WriteLine($"KVSTORE_SEED={seed}");
        using var cluster = await StartAsync([mebibytes, mebibytes, mebibytes], inGroups: true);
        var mix = new HostileMix(cluster, scale);
        await mix.FillAsync();
        try
        {
            // Each round of load lasts 8 s, which is long enough for a member to detect stalled clients.
            await mix.RunAsync(
                seed,
                atOnce: 5,
                rounds: (int)Math.Ceiling(Length.TotalSeconds / 30),
                TimeSpan.FromSeconds(8)
            );
        }
        finally
        {
            output.WriteLine(
                $"at most {cluster.PeakBytes / Mebi} MiB of its own for a member\n{string.Join('\n', mix.Outcomes.OrderBy(static pair => pair.Key))}"
            );
        }
    }

    [Theory(Skip = Skipped, SkipUnless = nameof(IsAskedFor))]
    [InlineData(64)]
    [InlineData(128)]
    public async Task FullMember_IsCopiedDefragmentedAndEmptied(long mebibytes)
    {
        using var cluster = await StartAsync(
            [mebibytes, mebibytes, mebibytes],
            inGroups: true,
            further: "--snapshot-catchup-entries=10"
        );
        var channel = cluster.OpenChannel(0);
        await cluster.Members[2].KillAsync();
        // Write more entries than --snapshot-catchup-entries keeps, so that the killed member needs a snapshot.
        for (var key = 0; key < 200; key++)
            await EventuallyAsync(() => PutAsync(channel, $"large/{key}", Noise(1_000_000, key)));
        var keys = await BudgetTests.FillAsync(channel, keyBytes: 20);
        cluster.Members[2].Start();
        await cluster.Members[2].UntilReadyAsync();
        cluster.Members[2].Process.Errors.Should().Contain("snapshot");

        var late = cluster.OpenChannel(2);
        await CallAsync(late, "Maintenance/Defragment", new DefragmentRequest(), DefragmentResponse.Parser);
        var backup = await Kvctl.Plain.RunAsync(
            "--endpoints",
            cluster.Members[2].Endpoint,
            "snapshot",
            "save",
            cluster.Folder("backup.db")
        );
        backup.ExitCode.Should().Be(0, backup.Errors);
        await BudgetTests.EmptyAsync(late, keys);
        output.WriteLine($"{keys} keys; at most {cluster.PeakBytes / Mebi} MiB of its own for a member");
        cluster.AssertAllLive();
    }

    private static string KeyOf(int key) => string.Create(CultureInfo.InvariantCulture, $"/registry/pods/{key:d5}");

    private static async Task<DuplexCall<WatchRequest, WatchResponse>> WatchAsync(GrpcChannel channel, int key)
    {
        var call = channel.Duplex<WatchRequest, WatchResponse>(FloodedMember.Watch, WatchResponse.Parser);
        // The first ten watches cover all keys, and every other watch covers one key.
        var all = All("/registry/");
        var create =
            key < 10
                ? new WatchCreateRequest
                {
                    Key = all.Key,
                    RangeEnd = all.RangeEnd,
                    PrevKv = true,
                }
                : new() { Key = Bytes(KeyOf(key)) };
        await call.WriteAsync(new WatchRequest { CreateRequest = create });
        (await call.MoveNextAsync()).Should().BeTrue();
        call.Current.Canceled.Should().BeFalse(call.Current.CancelReason);
        return call;
    }

    private async Task CountEventsAsync(DuplexCall<WatchRequest, WatchResponse> call)
    {
        while (await call.MoveNextAsync())
            Interlocked.Add(ref _events, call.Current.Events.Count);
    }

    private async Task WriteAsync(GrpcChannel channel, int writer, int writers, Stopwatch time)
    {
        var chance = new Random(writer);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(20));
        for (var done = 0; time.Elapsed < Length; done++)
        {
            while (done * writers > time.Elapsed.TotalSeconds * PutsPerSecond)
                await pace.WaitForNextTickAsync();
            var key = chance.Next(Keys);
            await PutAsync(channel, KeyOf(key), Noise(4096, chance.Next()));
            Interlocked.Increment(ref _puts);
            Interlocked.Add(ref _watchedPuts, key is >= 10 and < Watches ? 11 : 10);
        }
    }

    /// <summary>Lists a page of 500 keys each second. Every tenth list fetches all keys in one response.</summary>
    private async Task ListAsync(GrpcChannel channel, Stopwatch time)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromSeconds(1));
        for (var turn = 0; time.Elapsed < Length && await pace.WaitForNextTickAsync(); turn++)
        {
            var range = All("/registry/");
            if (turn % 10 != 0)
            {
                range.Key = Bytes(KeyOf(turn * 500 % Keys));
                range.Limit = 500;
            }
            (await RangeAsync(channel, range)).Kvs.Should().HaveCount(range.Limit > 0 ? 500 : Keys);
            Interlocked.Increment(ref _lists);
        }
    }
}
