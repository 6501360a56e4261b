using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Twenty callers count up while one member at a time is frozen, killed or cut off. Each in turn increments a shared
/// counter and puts its own, and each value names its write, so the store's history shows what became of every write.
/// KVSTORE_COUNTING_SECONDS makes each test longer, and KVSTORE_FAULT_SERVER names another build of KvStore.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class CountingTests(ITestOutputHelper output)
{
    private const int Callers = 20;
    private const int FaultKinds = 3;

    /// <summary>Longer than an election and the client's timeout for silence together.</summary>
    private const int FaultSeconds = 5;

    private readonly ConcurrentDictionary<Write, Revision> _acknowledged = [];
    private readonly ConcurrentDictionary<Write, string> _unknown = [];
    private int _notDone;

    [Fact]
    public Task KvStore_WithALongTimeout_KnowsEveryOutcome() => CountAsync(Members.Ours, timeoutSeconds: 30);

    [Fact]
    public Task Etcd_WithALongTimeout_KnowsEveryOutcome() => CountAsync(Members.Etcd, timeoutSeconds: 30);

    [Fact]
    public Task KvStore_WithAShortTimeout_KeepsTheOrder() => CountAsync(Members.Ours, timeoutSeconds: 1);

    [Fact]
    public Task Etcd_WithAShortTimeout_KeepsTheOrder() => CountAsync(Members.Etcd, timeoutSeconds: 1);

    [Fact]
    public async Task KvStore_WithoutTheOption_LeavesOutcomesUnknown()
    {
        await RunAsync(Members.Ours, timeoutSeconds: 30, prefix: null, TimeSpan.Zero);
        _unknown.Should().NotBeEmpty("the faults must hit writes, or the other tests prove nothing");
    }

    private async Task CountAsync(string which, int timeoutSeconds)
    {
        var seconds = Environment.GetEnvironmentVariable("KVSTORE_COUNTING_SECONDS") ?? "0";
        var length = TimeSpan.FromSeconds(int.Parse(seconds, CultureInfo.InvariantCulture));
        var history = await RunAsync(which, timeoutSeconds, "once/", length);

        var landed = history.Select(static entry => (Write: Write.Of(entry), entry.ModRevision)).ToList();
        landed
            .CountBy(static each => each.Write)
            .Where(static each => each.Value > 1)
            .Should()
            .BeEmpty("none is doubled");
        _acknowledged.Should().NotBeEmpty();
        _acknowledged.Select(static each => (each.Key, each.Value)).Except(landed).Should().BeEmpty("none is missing");
        var unexpected = landed.Where(each =>
            !_acknowledged.ContainsKey(each.Write) && !_unknown.ContainsKey(each.Write)
        );
        unexpected.Should().BeEmpty("a write that was reported as not done must not land");
        foreach (var own in landed.GroupBy(static each => each.Write.Caller, static each => each.Write.Number))
            own.Should().BeInAscendingOrder("no write lands after a later one");
        history.Where(static entry => IsShared(entry) && CountIn(entry) != entry.Version).Should().BeEmpty();
        if (timeoutSeconds == 30)
            _unknown.Should().BeEmpty();
    }

    /// <summary>Returns all entries that the counters ever had.</summary>
    private async Task<List<KvEntry>> RunAsync(string which, int timeoutSeconds, string? prefix, TimeSpan length)
    {
        var program = which == Members.Ours ? Environment.GetEnvironmentVariable("KVSTORE_FAULT_SERVER") : null;
        using var cluster = await ProcessCluster.StartAsync(
            new() { Program = program ?? Members.ProgramOf(which), HasLinks = true }
        );
        var options = new KvClientOptions
        {
            Endpoints = cluster.Endpoints,
            CallTimeout = TimeSpan.FromSeconds(timeoutSeconds),
            WriteOncePrefix = prefix,
        };
        using var client = new KvClient(options);
        using var stop = new CancellationTokenSource();
        var callers = Task.WhenAll(
            Enumerable.Range(0, Callers).Select(caller => CallAsync(client, caller, stop.Token))
        );
        var clock = Stopwatch.StartNew();
        var faults = 0;
        try
        {
            for (; faults < FaultKinds || clock.Elapsed < length; faults++)
            {
                var before = _acknowledged.Count;
                await Until.TrueAsync(() => callers.IsCompleted || _acknowledged.Count > before + 5 * Callers);
                await DisturbAsync(cluster, faults);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await callers;
        }

        output.WriteLine(
            $"{faults} faults: {_acknowledged.Count} acknowledged, {_unknown.Count} unknown, {_notDone} not done"
        );
        using var reader = new KvClient(options with { CallTimeout = Timeouts.Usual, WriteOncePrefix = null });
        (await reader.Kv.CountAsync(KeyRange.Prefix("once/"))).Should().BeLessThanOrEqualTo(256);
        return await HistoryAsync(reader);
    }

    private async Task CallAsync(KvClient client, int caller, CancellationToken stop)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(200 + caller));
        for (
            var number = 0;
            await pace.WaitForNextTickAsync(CancellationToken.None) && !stop.IsCancellationRequested;
            number++
        )
        {
            var write = new Write(caller, number);
            try
            {
                _acknowledged[write] = await SendAsync(client, write);
            }
            catch (GrpcException failure) when (failure.IsOutcomeUnknown())
            {
                _unknown[write] = failure.Message;
            }
            catch (GrpcException failure) when (failure.IsTransient())
            {
                Interlocked.Increment(ref _notDone);
            }
        }
    }

    private static async Task<Revision> SendAsync(KvClient client, Write write)
    {
        var name = $"{write.Caller} {write.Number}";
        if (write.Number % 2 == 0)
            return (await client.Kv.PutAsync($"count/own/{write.Caller}", name)).Revision;
        var entry = await client.Kv.UpdateAsync($"count/shared/{write.Caller % 4}", last =>
            $"{name} {CountIn(last) + 1}"
        );
        return entry.ModRevision;
    }

    /// <summary>Each kind of fault hits the leader first, and then a member by turns.</summary>
    private static async Task DisturbAsync(ProcessCluster cluster, int number)
    {
        var round = number / FaultKinds;
        var member = round % 2 == 0 ? await cluster.LeaderAsync() : cluster.Members[round / 2 % 3];
        switch (number % FaultKinds)
        {
            case 0:
                member.Process.Signal(ChildProcess.SignalStop);
                await LetFaultLastAsync();
                member.Process.Signal(ChildProcess.SignalContinue);
                break;
            case 1:
                await member.KillAsync();
                await LetFaultLastAsync();
                member.Start();
                break;
            default:
                cluster.CutOff(member);
                await LetFaultLastAsync();
                cluster.Heal(losesBytes: false);
                break;
        }

        await member.UntilReadyAsync();
    }

    private static Task LetFaultLastAsync() => Task.Delay(TimeSpan.FromSeconds(FaultSeconds));

    private static async Task<List<KvEntry>> HistoryAsync(KvClient client)
    {
        var end = await client.Kv.PutAsync("count/end", "");
        List<KvEntry> history = [];
        var all = new WatchOptions { From = new Revision(1) };
        await foreach (var batch in client.Watch.WatchAsync(KeyRange.Prefix("count/"), all, Limits.Patient()))
        {
            history.AddRange(
                batch.Events.Select(static change => change.Entry).Where(static entry => !entry.Value.IsEmpty)
            );
            if (batch.Revision >= end.Revision)
                break;
        }

        return history;
    }

    private static bool IsShared(KvEntry entry) => KeyRange.Prefix("count/shared/").Contains(entry.Key);

    private static int CountIn(KvEntry? shared) => shared is null ? 0 : Word(shared, 2);

    private static int Word(KvEntry entry, int index) =>
        int.Parse(entry.Value.ToString().Split(' ')[index], CultureInfo.InvariantCulture);

    private readonly record struct Write(int Caller, int Number)
    {
        public static Write Of(KvEntry entry) => new(Word(entry, 0), Word(entry, 1));
    }
}
