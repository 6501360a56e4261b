using System.Globalization;
using Google.Protobuf;
using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>
/// Three members get far more lists than they can answer, for KVSTORE_LIST_FLOOD_SECONDS.
/// <see cref="OverloadSoakTests"/> has the opposite case, lists in a flood of writes.
/// </summary>
[Trait("Tier", "soak")]
public sealed class ListFloodSoakTests(ITestOutputHelper output)
{
    private const int Members = 3;
    private const int Connections = 21;
    private const int Callers = 630;

    private static readonly string? _seconds = Environment.GetEnvironmentVariable("KVSTORE_LIST_FLOOD_SECONDS");
    private static readonly TimeSpan _probeInterval = TimeSpan.FromMilliseconds(100);
    private static readonly CallOptions _inTime = new() { Timeout = TimeSpan.FromSeconds(5) };
    private static readonly CallOptions _patient = new() { Timeout = TimeSpan.FromMinutes(1) };

    private static readonly KeySpace _keys = new()
    {
        Prefix = "listed/",
        Count = 500,
        ValueBytes = 10_000,
    };

    public static bool IsAskedFor => _seconds is not null;

    private static TimeSpan Duration => TimeSpan.FromSeconds(int.Parse(_seconds!, CultureInfo.InvariantCulture));

    [Fact(Skip = "set KVSTORE_LIST_FLOOD_SECONDS", SkipUnless = nameof(IsAskedFor))]
    public async Task WritesAndHealthChecks_InAFloodOfLists_GetThrough()
    {
        using var cluster = await MeasuredCluster.StartAsync(LoadedPrograms.Server, Members, memoryBytes: 1L << 30);
        using var channels = new Channels(cluster, connections: Members, Members);
        for (var number = 0; number < _keys.Count; number++)
            await PutAsync(channels.All[0], number, _patient);

        await using var puts = new RepeatedCall("puts", _probeInterval, () =>
            Task.WhenAll(channels.All.Select(static (channel, number) => PutAsync(channel, number, _inTime)))
        );
        await using var health = new RepeatedCall("health checks", _probeInterval, () =>
            Task.WhenAll(channels.All.Select(static channel => channel.GetTextAsync("/health", _inTime)))
        );
        var lists = await FloodAsync(cluster);
        await puts.DisposeAsync();
        await health.DisposeAsync();

        output.WriteLine($"{lists.Output}\n- {puts}\n- {health}");
        lists.ExitCode.Should().Be(0, lists.Errors);
        foreach (var probe in (RepeatedCall[])[puts, health])
        {
            probe.Failures.Should().BeEmpty($"{probe.Name} must get through");
            probe.Done.Should().BePositive();
        }
    }

    /// <summary>
    /// A member would finish no list in time if it worked on all lists at once, or only on lists whose timeout is near.
    /// </summary>
    [Fact(Skip = "set KVSTORE_LIST_FLOOD_SECONDS", SkipUnless = nameof(IsAskedFor))]
    public async Task SomeLists_OfAFloodWithTimeouts_FinishInTime()
    {
        using var cluster = await MeasuredCluster.StartAsync(LoadedPrograms.Server, Members, memoryBytes: 1L << 30);
        await cluster.FillAsync(_keys);
        var all = new RangeRequest { Key = _keys.Key(0), RangeEnd = _keys.End };
        var flood = new CallerGroup("lists", new ListWorkload("list", all, _inTime), Callers)
        {
            Connections = Connections,
            Through = Route.AllMembers,
        };

        var lists = await flood.RunAsync(cluster, Duration);

        var doneBySecond = lists.Load.Timeline.Take((int)Duration.TotalSeconds).ToArray();
        output.WriteLine($"- {lists}\n- done in each second: {string.Join(' ', doneBySecond)}");
        var doneByPeriod = doneBySecond.Chunk(10).Select(static period => period.Sum());
        doneByPeriod.Should().OnlyContain(static done => done > 0, "lists must finish in every ten seconds");
    }

    /// <summary>
    /// Sends the lists from a separate process, because their responses would delay the probes in the test's process.
    /// </summary>
    private static Task<ProcessResult> FloodAsync(MeasuredCluster cluster)
    {
        string[] words =
        [
            .. CtlWords.At(string.Join(',', cluster.Urls)),
            "bench",
            "list",
            $"--key-prefix={_keys.Prefix}",
            $"--conns={Connections}",
            $"--clients={Callers}",
            $"--duration={_seconds}s",
        ];
        return ChildProcess.RunAsync(Checkout.Ctl, words, limit: Duration + TimeSpan.FromMinutes(2));
    }

    private static Task<PutResponse> PutAsync(GrpcChannel channel, int number, CallOptions options)
    {
        var request = new PutRequest
        {
            Key = _keys.Key(number),
            Value = ByteString.CopyFrom(new byte[_keys.ValueBytes]),
        };
        return channel.UnaryAsync(GrpcPaths.Put, request, PutResponse.Parser, options);
    }
}
