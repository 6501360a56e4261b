using System.Diagnostics;
using System.Globalization;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Callers use three members through links that drop, freeze, reset and delay, and <see cref="FaultModel"/> checks all
/// that they were told. The seed (KVSTORE_SEED) decides the faults and the steps, but not their timing.
/// KVSTORE_CLIENT_MINUTES makes the run longer.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class FaultyLinkTests(ITestOutputHelper output)
{
    private static readonly LinkFault[] _faults =
    [
        LinkFault.DropsRequests,
        LinkFault.DropsAnswers,
        LinkFault.Freezes,
        LinkFault.Resets,
        LinkFault.Delays,
    ];
    private static readonly string[] _mustHappen =
    [
        "Done",
        "NotDone",
        "Unknown",
        "reads",
        "leases",
        "locks",
        "leaderships",
        "batches",
        "progress",
    ];

    private readonly int _seed = Number("KVSTORE_SEED") ?? 1;
    private readonly FaultModel _model = new();

    [Fact]
    public Task KvStore_BehindFaultyLinks_CallersAreToldTheTruth() => RunAsync(Members.Ours);

    [Fact]
    public Task Etcd_BehindFaultyLinks_CallersAreToldTheTruth() => RunAsync(Members.Etcd);

    private async Task RunAsync(string which)
    {
        output.WriteLine($"seed {_seed}");
        using var cluster = await ProcessCluster.StartAsync(Members.Three(which));
        await using FaultyLink first = new(cluster.Members[0].ClientPort),
            second = new(cluster.Members[1].ClientPort),
            third = new(cluster.Members[2].ClientPort);
        FaultyLink[] links = [first, second, third];
        using var direct = new KvClient(
            new KvClientOptions { Endpoints = cluster.Endpoints, CallTimeout = Timeouts.Usual }
        );
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [.. links.Select(static link => link.Endpoint)],
                SilenceTimeout = TimeSpan.FromMilliseconds(450),
                ConnectTimeout = TimeSpan.FromSeconds(1),
                CallTimeout = TimeSpan.FromSeconds(10),
            }
        );
        var sessions = await Task.WhenAll(
            Enumerable.Range(0, 4).Select(_ => client.OpenSessionAsync(TimeSpan.FromMinutes(5)))
        );
        await using var watch = await client.Watch.StartAsync(
            KeyRange.Prefix(FaultCaller.Data),
            cancellationToken: Limits.Patient()
        );
        var followed = FollowAsync(watch, _model.OnWatching(watch.ConfirmedAt.Next));

        await DisturbAsync(links, client, sessions);

        await Until.TrueAsync(() => Array.TrueForAll(links, static link => link.Held == 0));
        await Until.TrueAsync(async () => await direct.Kv.CountAsync(KeyRange.Prefix(FaultCaller.Queues)) == 0);
        sessions.Should().OnlyContain(session => !session.Lost.IsCancellationRequested);
        const string End = FaultCaller.Data + "end";
        (
            await _model.WriteAsync(new(WatchEventKind.Put, End), async () =>
                (await direct.Kv.PutAsync(End, "")).Revision
            )
        )
            .Should()
            .NotBeNull();
        await followed.WaitAsync(Timeouts.Usual);
        await using var all = await direct.Watch.StartAsync(
            KeyRange.Prefix(FaultCaller.Data),
            new WatchOptions { From = new Revision(1) }
        );
        var history = new WatchRecord(new Revision(1));
        await FollowAsync(all, history).WaitAsync(Timeouts.Usual);
        output.WriteLine(_model.ToString());
        _model.Check(history.Events);

        static async Task FollowAsync(KeyWatch watch, WatchRecord record)
        {
            while (record.Events is not [.., { Change.Key: End }])
                record.Add(await watch.ReadAsync());
        }
    }

    /// <summary>
    /// Runs concurrent client operations while it injects faults into the links. Continues until each fault was
    /// injected twice, and every kind of outcome has occurred.
    /// </summary>
    private async Task DisturbAsync(FaultyLink[] links, KvClient client, Session[] sessions)
    {
        Func<FaultCaller, Task>[] steps =
        [
            static caller => caller.WriteAsync(),
            static caller => caller.WriteAsync(),
            static caller => caller.WriteAsync(),
            static caller => caller.LeaseAsync(),
            static caller => caller.WatchAsync(),
            static caller => caller.WatchAsync(),
            caller => caller.LockAsync(sessions[0]),
            caller => caller.LockAsync(sessions[1]),
            caller => caller.LockAsync(sessions[2]),
            caller => caller.LeadAsync(sessions[2]),
            caller => caller.LeadAsync(sessions[3]),
        ];
        var random = new Random(_seed);
        using var stop = new CancellationTokenSource();
        var callers = steps
            .Select((step, i) => new FaultCaller(client, _model, $"c{i}", random.Next()).RunAsync(step, stop.Token))
            .ToList();
        var clock = Stopwatch.StartNew();
        var duration = TimeSpan.FromMinutes(Number("KVSTORE_CLIENT_MINUTES") ?? 0);
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(250));
        for (var round = 0; !callers.Exists(static caller => caller.IsCompleted) && !IsOver(round); round++)
        {
            // Most rounds disturb one link. A quarter of the rounds disturb two or all three links.
            random.Shuffle(links);
            var faulty = links[..(random.Next(4) == 0 ? random.Next(2, 4) : 1)];
            Array.ForEach(faulty, link =>
                link.Set(_faults[link == faulty[0] ? round % _faults.Length : random.Next(_faults.Length)])
            );
            for (var ticks = random.Next(1, 6); ticks > 0; ticks--)
                await pace.WaitForNextTickAsync();
            Array.ForEach(faulty, static link => link.Set(LinkFault.None));
            await pace.WaitForNextTickAsync();
            _model.Count("faults");
        }

        await stop.CancelAsync();
        await Task.WhenAll(callers).WaitAsync(Timeouts.Usual);
        _mustHappen.Should().OnlyContain(what => _model[what] > 0, _model.ToString());

        bool IsOver(int round) =>
            round >= 2 * _faults.Length
            && clock.Elapsed >= duration
            && (Array.TrueForAll(_mustHappen, what => _model[what] > 0) || clock.Elapsed > duration + Timeouts.Usual);
    }

    private static int? Number(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text
            ? int.Parse(text, CultureInfo.InvariantCulture)
            : null;
}
