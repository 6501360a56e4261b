using System.Globalization;
using FluentAssertions.Execution;
using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Load.Tests;

/// <summary>
/// Three members with mutual TLS get four times the puts that they carry, for KVSTORE_OVERLOAD_SECONDS. Leases, health
/// checks, compactions, lists and a watch run beside the puts from the start, so the limit includes their cost.
/// </summary>
[Trait("Tier", "soak")]
public sealed class OverloadSoakTests(ITestOutputHelper output)
{
    private const int Members = 3;
    private const int MemoryMegabytes = 1024;
    private const int Callers = 300;
    private const int StepSecondsMax = 10;
    private const int SecondsToNormalMax = 5;
    private const int ListedKeys = 500;

    /// <summary>
    /// A member may log this many warnings, and <see cref="LogLinesPerMinuteMax"/> more in each minute.
    /// </summary>
    private const int LogLinesMax = 10;

    private const int LogLinesPerMinuteMax = 6;

    private static readonly string? _seconds = Environment.GetEnvironmentVariable("KVSTORE_OVERLOAD_SECONDS");
    private static readonly TimeSpan _probeInterval = TimeSpan.FromSeconds(1);

    /// <summary>The limit for a health check, for the time between two lists, and for the lag of the watch.</summary>
    private static readonly TimeSpan _delayMax = TimeSpan.FromSeconds(5);

    private static readonly CallOptions _inTime = new() { Timeout = _delayMax };

    private static readonly KeySpace _keys = new()
    {
        Prefix = "overload/",
        Count = 2_000,
        ValueBytes = 10_000,
    };

    private readonly PutLedger _ledger = new(_keys);

    public static bool IsAskedFor => _seconds is not null;

    private static int Seconds => int.Parse(_seconds!, CultureInfo.InvariantCulture);

    [Fact(Skip = "set KVSTORE_OVERLOAD_SECONDS", SkipUnless = nameof(IsAskedFor))]
    public async Task Cluster_AtFourTimesItsLimit_LosesNothing_AndRecovers()
    {
        using var cluster = await MeasuredCluster.StartAsync(
            Checkout.Server,
            Members,
            memoryBytes: MemoryMegabytes * 1024L * 1024,
            further: ["--log-level", "warn"],
            usesTls: true
        );
        using var channels = new Channels(cluster, connections: Members, Members);
        using var bulkChannels = new Channels(cluster, connections: Members, Members);
        using var generator = new OverloadGenerator(cluster, _keys, connections: Members, _ledger.OnEnded);
        var before = await HeaderAsync(channels.All[0]);
        var linesBefore = cluster.Logs.Select(static log => log.Length).ToArray();
        await using var leases = await RenewedLeases.StartAsync(channels.All, generator.Senders);
        await using var watch = new TimedWatch(bulkChannels.All[^1], before.Revision, _ledger, generator);
        await using var compactions = Compactions.Start(channels.All[1], generator);
        await using var lists = StartLists(bulkChannels.All);
        await using var health = new RepeatedCall("health checks", _probeInterval, () =>
            Task.WhenAll(channels.All.Select(static channel => channel.GetTextAsync("/health", _inTime)))
        );

        var steps = await StepsAsync(generator);

        RepeatedCall[] calls = [compactions, lists, health];
        foreach (var call in calls)
            await call.DisposeAsync();
        await watch.CatchUpAsync(_delayMax);
        Print(steps, [.. calls, watch]);
        using var failures = new AssertionScope();
        AssertSteps(steps);
        compactions.Failures.Should().BeEmpty("compactions get through");
        compactions.Done.Should().BePositive();
        health.Failures.Should().BeEmpty("health checks get through");
        lists.LongestGap.Should().BeLessThan(_delayMax, "writes do not starve lists");
        watch.Failure.Should().BeNull("the watch stays open");
        watch.LongestLag.Should().BeLessThan(_delayMax, "the watch keeps up");
        _ledger
            .FaultsOfEvents(watch.Revision)
            .Should()
            .BeEmpty("the watch has each acknowledged put, and no refused one");
        foreach (var (log, skipped) in cluster.Logs.Zip(linesBefore))
            AssertFewLines(log[skipped..]);
        (await leases.LostAsync()).Should().BeEmpty("no lease is lost");
        foreach (var channel in channels.All)
        {
            (await HeaderAsync(channel)).RaftTerm.Should().Be(before.RaftTerm, "there is no election");
            var stored = await RangeAsync(channel, limit: 0, CallOptions.None);
            _ledger.FaultsOfStore(stored.Kvs).Should().BeEmpty("each member has the last acknowledged put of each key");
        }
    }

    private static async Task<StepResult[]> StepsAsync(OverloadGenerator generator)
    {
        var stepSeconds = Math.Min(Seconds, StepSecondsMax);
        var limit = await generator.FindLimitAsync(Callers, stepSeconds);
        var rate = limit.Step.DonePerSecond;
        var half = await generator.OfferAndDrainAsync(new StepPlan("half", stepSeconds) { PerSecond = rate / 2 });
        var overload = await generator.OfferAsync(new StepPlan("four times", Seconds) { PerSecond = 4 * rate });
        return [limit, half, overload, await generator.ReturnToAsync(half, StepSecondsMax)];
    }

    private static void AssertSteps(StepResult[] steps)
    {
        var limit = steps[0];
        var overload = steps[2];
        var again = steps[3];
        overload.IsGeneratorBehind.Should().BeFalse("the run shows nothing unless the generator offers its rate");
        overload.Step.DonePerSecond.Should().BeGreaterThan(limit.Step.DonePerSecond / 2, "writes make progress");
        steps.SelectMany(static result => result.Step.Closes).Should().BeEmpty("no connection is closed");
        steps.Max(static result => result.OwnMegabytes).Should().BeLessThan(MemoryMegabytes, "that is the budget");
        var secondsToNormal = again.Step.SecondsToNormal ?? StepSecondsMax;
        secondsToNormal.Should().BeLessThanOrEqualTo(SecondsToNormalMax, "the cluster returns to normal");
    }

    private void AssertFewLines(string[] log)
    {
        output.WriteLine(Invariant($"- a member logged {log.Length} warnings and errors"));
        foreach (var line in log.Take(3))
            output.WriteLine($"    {line}");
        var linesMax = LogLinesMax + (LogLinesPerMinuteMax * Seconds / 60);
        log.Length.Should().BeLessThanOrEqualTo(linesMax, "a few lines tell of an overload");
    }

    private void Print(StepResult[] steps, object[] probes)
    {
        output.WriteLine(OverloadReport.Table([steps]));
        foreach (var note in steps.SelectMany(OverloadReport.Notes).Concat(probes))
            output.WriteLine($"- {note}");
    }

    private static RepeatedCall StartLists(IReadOnlyList<GrpcChannel> channels)
    {
        var turn = 0;
        return new RepeatedCall("lists", _probeInterval, () =>
            RangeAsync(channels[turn++ % channels.Count], ListedKeys, _inTime)
        );
    }

    private static async Task<ResponseHeader> HeaderAsync(GrpcChannel channel) =>
        (await RangeAsync(channel, limit: 1, CallOptions.None)).Header;

    private static Task<RangeResponse> RangeAsync(GrpcChannel channel, long limit, CallOptions options)
    {
        var request = new RangeRequest
        {
            Key = _keys.Key(0),
            RangeEnd = _keys.End,
            Limit = limit,
        };
        return channel.UnaryAsync(RangeWorkload.Path, request, RangeResponse.Parser, options);
    }
}
