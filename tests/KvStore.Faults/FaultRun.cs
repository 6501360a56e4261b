using System.Diagnostics;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>
/// One run inside the network namespaces: starts members and clients, injects faults, and checks the history.
/// </summary>
internal sealed class FaultRun : IAsyncDisposable
{
    public const string HistoryName = "history.log";

    /// <summary>
    /// A run with fewer answers has tested too little. The clients attempt about twenty times this rate.
    /// </summary>
    private const int AnswersPerSecondMin = 5;

    private readonly RunOptions _options;
    private readonly HistoryFile _history;
    private readonly Network _network = new();
    private readonly CleaningCount _cleanings = new();
    private readonly StoreDamages _damages;
    private readonly RealCluster _cluster;
    private readonly List<RealClient> _clients = [];
    private readonly List<Application> _applications = [];
    private readonly Dictionary<FaultKind, int> _faults;
    private readonly CancellationTokenSource _stopping = new();
    private readonly CancellationTokenSource _closing = new();

    /// <summary>Completes with the task that ends the run: the first task that fails, or else the main task.</summary>
    private readonly TaskCompletionSource<Task> _end = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public FaultRun(RunOptions options)
    {
        _options = options;
        _history = new HistoryFile(Path.Combine(options.Folder, HistoryName));
        _cluster = new RealCluster(options);
        _damages = new StoreDamages(_history);
        _faults = options.Kinds.Distinct().ToDictionary(static kind => kind, static _ => 0);
    }

    /// <summary>Prints what was done and found, and returns whether the run has passed.</summary>
    public async Task<bool> RunAsync()
    {
        Guard(DriveAsync(), mayEnd: false);
        var end = await _end.Task;
        var judgment = HistoryChecker.Judge(_history.SoFar(), isComplete: end.IsCompletedSuccessfully);
        Console.WriteLine($"faults: {string.Join(", ", _faults.Select(static kind => $"{kind.Value} {kind.Key}"))}");
        Console.WriteLine($"cleanings of the stores: at least {_cleanings.Total}");
        Console.WriteLine($"damaged stores: {_damages.Damaged}; repairs from a peer: {_damages.Repaired}");
        _applications.ForEach(static application => Console.WriteLine($"answers of {application}"));
        Console.WriteLine(
            $"checked: {string.Join(", ", judgment.Reached.Select(static one => $"{one.Value} {one.Key}"))}"
        );
        if (end.Exception is { InnerException: not ContradictionException and var failure })
            Console.WriteLine($"FAILURE: {failure}");
        if (judgment.Contradiction is not null)
            Console.WriteLine(judgment.Describe());
        var missed = Cases.All.Except(judgment.Reached.Keys).ToList();
        if (_cleanings is { IsExpected: true, Total: 0 })
            missed.Add("cleaning of a store");
        if (_damages is { Damaged: >= StoreDamages.DamagesPerRepairMax, Repaired: 0 })
            missed.Add("repair of a store");
        var hasPassed = end.IsCompletedSuccessfully && judgment.Contradiction is null;
        if (!hasPassed || !_options.IsLong || missed.Count == 0)
            return hasPassed;
        Console.WriteLine($"FAILURE: the history has no {string.Join(", and no ", missed)}");
        return false;
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _closing.CancelAsync();
        _cluster.Dispose();
        _clients.ForEach(static client => client.Dispose());
        await _network.DisposeAsync();
        _history.Dispose();
        _stopping.Dispose();
        _closing.Dispose();
    }

    private async Task DriveAsync()
    {
        var chance = new Prng(_options.Seed);
        await Certificates.MakeAsync();
        await _cluster.FoundAsync();
        var witnessClient = new DotNetClient(Entry.Witness, Network.Endpoints, Waits.CallTimeout)
        {
            RequiresLeader = true,
        };
        _clients.Add(witnessClient);
        var witness = new WitnessClient(new Caller(witnessClient, _history));
        Guard(witness.WatchAsync(_closing.Token), mayEnd: true);
        var loops = await StartApplicationsAsync(witness, chance.Fork());
        loops.Add(witness.CompactAsync(_stopping.Token));
        loops.ForEach(loop => Guard(loop, mayEnd: true));

        await InjectFaultsAsync(
            new FaultInjector(_cluster, _network, _history, witness, _damages, _options),
            chance.Fork()
        );

        await UntilEnoughWasDoneAsync();
        _history.Note("the clients stop");
        await _stopping.CancelAsync();
        await Task.WhenAll(loops);
        await witness.UntilLeasesHaveEndedAsync();
        await Task.WhenAll(_cluster.Members.Select(ReadAllKeysAsync));
        await _cluster.UntilHealthyAsync();
        await witness.CatchUpAsync();
        await CountCleaningsAsync();
    }

    private async Task CountCleaningsAsync()
    {
        foreach (var member in _cluster.Members)
            await _cleanings.ReadAsync(member);
    }

    /// <summary>
    /// Starts the workload with each client library on each route: direct, through faulty TCP relays, and through the
    /// gRPC proxy. The .NET client also runs through the load balancer.
    /// </summary>
    private async Task<List<Task>> StartApplicationsAsync(WitnessClient witness, Prng chance)
    {
        (string Name, string[] Endpoints)[] routes =
        [
            ("direct", [.. Network.Endpoints]),
            ("links", [.. _network.Links.Select(static link => $"https://{link.Endpoint}")]),
            ("proxy", [RealCluster.ProxyEndpoint]),
        ];
        var clients = routes
            .SelectMany(static route =>
                new RealClient[]
                {
                    new GoClient($"go-{route.Name}", route.Endpoints),
                    new PythonClient($"python-{route.Name}", route.Endpoints),
                    new DotNetClient($"dotnet-{route.Name}", route.Endpoints, callTimeout: TimeSpan.FromSeconds(1)),
                }
            )
            .ToList();
        string[] balancer = [$"https://{_network.Balancer.Endpoint}"];
        clients.Add(new DotNetClient("dotnet-balancer", balancer, callTimeout: TimeSpan.FromSeconds(1)));
        _clients.AddRange(clients);
        foreach (var program in clients.OfType<ProgramClient>())
        {
            Guard(program.Ended, mayEnd: false);
            await Waits.ForAsync($"the start of {program.Name}", program.Ready);
        }

        var loops = new List<Task>();
        foreach (var client in clients)
        {
            var application = new Application(new Caller(client, _history), witness);
            _applications.Add(application);
            // etcd's Go client gets more load, because most programs use it and it retries the most.
            loops.AddRange(application.Start(keyLoops: client is GoClient ? 4 : 2, chance, _stopping.Token));
        }

        await Waits.UntilAsync("an answer for each client", () =>
            _applications.TrueForAll(static one => one.Answers > 0)
        );
        return loops;
    }

    /// <summary>Injects the kinds of fault in shuffled rounds, so that all occur equally often.</summary>
    private async Task InjectFaultsAsync(FaultInjector injector, Prng chance)
    {
        var clock = Stopwatch.StartNew();
        var nextCheck = TimeSpan.FromSeconds(30);
        var round = new List<FaultKind>();
        while (clock.Elapsed < _options.Length || (_options.IsLong && _faults.ContainsValue(0)))
        {
            if (round.Count == 0)
                round.AddRange(_options.Kinds);
            var kind = chance.Pick(round);
            round.Remove(kind);
            await Waits.PassAsync(chance.Milliseconds(500, 2500));
            await CountCleaningsAsync();
            await injector.InjectAsync(kind, chance.Fork());
            _faults[kind]++;
            if (clock.Elapsed < nextCheck)
                continue;
            // Check the history so far, so that a failing run ends early. The intervals double, so that all these
            // checks together cost about as much as the final check.
            nextCheck = clock.Elapsed * 2;
            var judgment = await Task.Run(() => HistoryChecker.Judge(_history.SoFar(), isComplete: false));
            if (judgment.Contradiction is { } contradiction)
                throw new ContradictionException(contradiction);
        }
    }

    /// <summary>
    /// Waits until each client has had an answer to each kind of call, and the run has enough answers in total. A busy
    /// machine may need this extra time.
    /// </summary>
    private async Task UntilEnoughWasDoneAsync()
    {
        foreach (var application in _applications)
            await Waits.UntilAsync($"answers of all kinds ({application})", () => application.HasHadEachAnswer);
        var answersMin = AnswersPerSecondMin * _options.Length.TotalSeconds;
        await Waits.UntilAsync($"{answersMin} answers", () =>
            _applications.Sum(static one => one.Answers) >= answersMin
        );
    }

    private Task ReadAllKeysAsync(Member member) =>
        Waits.UntilAsync($"all keys of {member}", async () =>
            await new Caller(member.Client, _history).CallAsync<RangeResponse>(
                Method.Range,
                Requests.Range(Requests.All),
                Waits.CallTimeout
            )
                is not null
        );

    /// <summary>Ends the run when the task fails or, unless mayEnd is set, when it completes.</summary>
    private void Guard(Task task, bool mayEnd) =>
        task.ContinueWith(
            ended => (ended.IsCompletedSuccessfully && mayEnd) || _end.TrySetResult(ended),
            TaskScheduler.Default
        );
}
