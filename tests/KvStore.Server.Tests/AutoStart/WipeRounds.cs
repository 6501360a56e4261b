using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Runs the rounds of <see cref="WipeTests"/> on one cluster of three. Each round wipes the data of some members.
/// Afterwards, either three voters hold every acknowledged write, or the wiped members wait and report why.
/// </summary>
internal sealed partial class WipeRounds : IAsyncDisposable
{
    /// <summary>About the number of election timeouts until the leader removes a wiped member.</summary>
    private const int TimeoutsUntilRemoval = 4;

    private static readonly int[] _all = [0, 1, 2];

    private readonly AutoCluster _cluster;
    private readonly Random _chance;
    private readonly ITestOutputHelper _output;
    private readonly GrpcChannel _channel;
    private readonly PutLoad _load;
    private readonly List<string> _story = [];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private bool _allowsFounding = true;
    private bool _isPartitioned;

    public WipeRounds(AutoCluster cluster, Random chance, ITestOutputHelper output)
    {
        _cluster = cluster;
        _chance = chance;
        _output = output;
        _channel = cluster.Connect(_all);
        _load = new PutLoad(_channel, writers: 2, putsPerSecond: 40);
        _load.Start();
    }

    private enum Expected
    {
        Serves,
        Waits,

        /// <summary>
        /// The cluster may serve or wait, because timing decides whether a majority still had its data.
        /// </summary>
        Either,
    }

    public int Wipes { get; private set; }

    public bool Serves { get; private set; }

    public async Task WipeDuringTheFirstStartAsync()
    {
        _story.Add("first start");
        foreach (var member in _all)
            Start(member);
        if (_chance.Next(5) > 0)
            await UntilStepAsync("founded", () => _all.Any(_cluster.HasLog));
        await PauseAsync(timeoutsMax: 3);
        await MayCutOffAsync();
        var victim = _chance.Next(3);
        await WipeAsync(victim);
        var othersHaveData = _all.Where(member => member != victim).All(_cluster.HasLog);
        await SettleAsync(othersHaveData ? Expected.Serves : Expected.Either);
        // In half of the clusters, the operator forgets to remove --allow-founding.
        _allowsFounding = _chance.Next(2) == 0;
    }

    public async Task WipeOneAsync()
    {
        await MayCutOffAsync();
        var victim = _chance.Next(3);
        await WipeAsync(victim);
        switch (_chance.Next(4))
        {
            case 0:
                await UntilSomeStepAsync(victim);
                await KillAsync(_chance.Next(3));
                break;
            case 1:
                await UntilSomeStepAsync(victim);
                await WipeAsync(victim);
                break;
            case 2:
                await UntilSomeStepAsync(victim);
                await CutOffAsync();
                break;
        }

        await SettleAsync(Expected.Serves);
    }

    public async Task WipeSeveralAsync()
    {
        await MayCutOffAsync();
        var first = _chance.Next(3);
        var second = (first + 1 + _chance.Next(2)) % 3;
        switch (_chance.Next(3))
        {
            case 0:
                await WipeAsync(first, second);
                await SettleAsync(Expected.Waits);
                break;
            case 1:
                // Drop --allow-founding, because with that flag three wiped members would rightly bootstrap a new
                // cluster.
                _allowsFounding = false;
                await WipeAsync(_all);
                await SettleAsync(Expected.Waits);
                break;
            default:
                await WipeAsync(first);
                await UntilSomeStepAsync(first);
                await WipeAsync(second);
                await SettleAsync(Expected.Either);
                break;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _load.StopAsync();
        _load.Dispose();
        _channel.Dispose();
    }

    [GeneratedRegex("\"history-id\":\"([0-9a-f]+)\"")]
    private static partial Regex HistoryId();

    /// <summary>
    /// Waits until the automatic replacement of a wiped member reaches a randomly chosen stage. During a network
    /// partition it only pauses, because the replacement may make no progress.
    /// </summary>
    private async Task UntilSomeStepAsync(int victim)
    {
        int Successors() =>
            _all.Where(member => member != victim)
                .Sum(member => _cluster[member].Process.Errors.AsSpan().Count("\"added-peer-peer-urls\":[]"));

        switch (_isPartitioned ? 0 : _chance.Next(3))
        {
            case 0:
                await PauseAsync(TimeoutsUntilRemoval);
                break;
            case 1:
                var before = Successors();
                await UntilStepAsync("successor added", () => Successors() > before || _cluster.HasLog(victim));
                break;
            default:
                await UntilStepAsync("joined", () => _cluster.HasLog(victim));
                await PauseAsync(timeoutsMax: 2);
                break;
        }
    }

    private Task UntilStepAsync(string step, Func<bool> isReached)
    {
        _story.Add(step);
        return _cluster.UntilAsync(
            string.Join(", ", _story),
            () => Task.FromResult(isReached()),
            TimeSpan.FromMilliseconds(2)
        );
    }

    private Task PauseAsync(int timeoutsMax)
    {
        var millis = _chance.Next(timeoutsMax * _cluster.ElectionMillis);
        _story.Add($"{millis} ms");
        return Task.Delay(millis);
    }

    private void Start(int member) => _cluster.Start(member, _allowsFounding ? ["--allow-founding"] : []);

    private Task MayCutOffAsync() => _chance.Next(3) == 0 ? CutOffAsync() : Task.CompletedTask;

    private async Task CutOffAsync()
    {
        _isPartitioned = true;
        var member = _chance.Next(3);
        _story.Add($"cut off {_cluster[member].Name}");
        _cluster.CutOff(member);
        await PauseAsync(timeoutsMax: 2);
    }

    private async Task KillAsync(int member)
    {
        _story.Add($"kill {_cluster[member].Name}");
        await _cluster.KillAsync(member);
        Start(member);
    }

    private async Task WipeAsync(params int[] members)
    {
        _story.Add($"wipe {string.Join(" and ", members.Select(member => _cluster[member].Name))}");
        foreach (var member in members)
            await _cluster.WipeAsync(member);
        foreach (var member in members)
            Start(member);
        Wipes += members.Length;
    }

    private async Task SettleAsync(Expected expected)
    {
        if (_isPartitioned)
        {
            await PauseAsync(TimeoutsUntilRemoval);
            _isPartitioned = false;
            _cluster.Heal(losesBytes: _chance.Next(2) == 0);
        }

        var story = string.Join(", ", _story);
        await _cluster.UntilAsync($"the members have settled after: {story}", async () =>
        {
            Serves = await AreThreeVotersAsync();
            if (Serves || expected == Expected.Serves)
                return Serves;
            // A member shows its last reason to wait until its next survey ends, which may let it start.
            return await DoEmptyMembersWaitAsync() && (expected == Expected.Waits || !await TakesPutAsync());
        });
        if (Serves)
            await AssertNoWriteIsLostAsync();
        else
            await AssertNothingIsServedAsync();
        if (expected == Expected.Waits)
            Serves.Should().BeFalse($"a majority has lost its data after: {story}");
        AssertOneCluster();
        _output.WriteLine(
            $"{story}: {(Serves ? "serves" : "waits")} after {_clock.ElapsedMilliseconds} ms, {_load.Acknowledged.Count} writes"
        );
        _story.Clear();
        _clock.Restart();
    }

    private async Task<bool> AreThreeVotersAsync()
    {
        foreach (var member in _all)
        {
            if ((await _cluster.ProbeAsync(member, "/readyz")).Status != HttpStatusCode.OK)
                return false;
        }

        return (await Task.WhenAll(_all.Select(member => _cluster.HasVotersAsync(member, 3)))).All(static has => has);
    }

    /// <summary>
    /// True if every wiped member reports on /readyz that it waits: all voters have answered it, but no majority has
    /// data.
    /// </summary>
    private async Task<bool> DoEmptyMembersWaitAsync()
    {
        var empty = _all.Where(member => !_cluster.HasLog(member));
        var probes = await Task.WhenAll(empty.Select(member => _cluster.ProbeAsync(member, "/readyz")));
        // A /readyz text is stale if it names a member as having no data, although that member has a log by now.
        var started = _all.Where(_cluster.HasLog).Select(member => _cluster[member].Name).ToList();
        return probes.Length > 0
            && probes.All(probe =>
                probe.Text.Contains("no majority", StringComparison.Ordinal)
                && !probe.Text.Contains("no answer", StringComparison.Ordinal)
                && !started.Exists(name => probe.Text.Contains(name, StringComparison.Ordinal))
            );
    }

    private async Task AssertNoWriteIsLostAsync()
    {
        var before = _load.Acknowledged.Count;
        await _cluster.UntilAsync("a write is acknowledged", () => Task.FromResult(_load.Acknowledged.Count > before));
        var acknowledged = _load.Acknowledged.ToDictionary();
        var request = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8("writer/"),
            RangeEnd = ByteString.CopyFromUtf8("writer0"),
            KeysOnly = true,
        };
        foreach (var member in _all)
        {
            var answer = await _cluster.CallAsync(member, GrpcPaths.Range, request, RangeResponse.Parser);
            var stored = answer.Kvs.ToDictionary(static kv => kv.Key.ToStringUtf8(), static kv => kv.ModRevision);
            var lost = acknowledged.Where(write => stored.GetValueOrDefault(write.Key) != write.Value);
            lost.Should().BeEmpty($"{_cluster[member].Name} has every acknowledged write");
        }
    }

    /// <summary>
    /// Asserts that a put fails, and that the wiped members keep waiting. The put's timeout is ten times
    /// --replace-after, so a wiped member that wrongly starts has time to do so.
    /// </summary>
    private async Task AssertNothingIsServedAsync()
    {
        int[] empty = [.. _all.Where(member => !_cluster.HasLog(member))];
        (await TakesPutAsync()).Should().BeFalse();
        foreach (var member in empty)
        {
            _cluster.HasLog(member).Should().BeFalse();
            (await _cluster.ProbeAsync(member, "/livez")).Status.Should().Be(HttpStatusCode.OK);
            await _cluster[member].UntilLoggedAsync("no majority");
        }
    }

    private async Task<bool> TakesPutAsync()
    {
        try
        {
            await _channel.PutAsync("key", "value", TimeSpan.FromSeconds(1));
            return true;
        }
        catch (GrpcException)
        {
            return false;
        }
    }

    /// <summary>
    /// Asserts that the members never bootstrapped a second cluster. Each new cluster logs a random ID for its history,
    /// and would hand out the same revisions again.
    /// </summary>
    private void AssertOneCluster()
    {
        var histories = HistoryId().Matches(_cluster.Logs).Select(static match => match.Groups[1].Value);
        histories.Distinct().Should().HaveCountLessThanOrEqualTo(1);
        _load.Acknowledged.Values.Should().OnlyHaveUniqueItems();
    }
}
