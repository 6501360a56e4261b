using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Makes a member's write-ahead log, store or whole process hang, while every member has a client. The clients of the
/// healthy members must lose no lease and wait at most 3 s for any answer. No watch may skip a revision, and all
/// members must end with the same data.
/// </summary>
internal sealed class HangRounds(ITestOutputHelper output)
{
    private static readonly TimeSpan _waitMax = TimeSpan.FromSeconds(3);

    private readonly Dictionary<string, long> _acknowledged = new(StringComparer.Ordinal);
    private readonly List<string> _faults = [];
    private int _coldKey;

    private enum Part
    {
        Log,
        Store,
        Process,
    }

    public async Task RunAsync(int members, TimeSpan hang, bool isEveryMember)
    {
        using var cluster = await ProcessCluster.StartAsync(new() { Members = members, HasHangingDisks = true });
        await ColdKeys.WriteAsync(2 * members + 2, [.. cluster.Members.Select(cluster.ChannelOf)]);
        var first = (await cluster.ChannelOf(cluster.Members[0]).GetAsync("absent")).Header.Revision;
        var watchers = cluster.Members.ToDictionary(
            static member => member,
            member => new GaplessWatcher(cluster.ChannelOf(member), first, CallOptions.None)
        );
        try
        {
            foreach (var part in Enum.GetValues<Part>())
            {
                var (leader, _) = await cluster.UntilSoundAsync();
                foreach (
                    var victim in isEveryMember
                        ? cluster.Members.OrderBy(member => member != leader).ToList()
                        : [leader]
                )
                    await HangAsync(
                        cluster,
                        [.. watchers.Select(one => new MemberClient(one.Key, cluster.ChannelOf(one.Key), one.Value))],
                        victim,
                        part,
                        hang
                    );
            }

            var last = await cluster.AssertAgreeAsync();
            using var timeout = new CancellationTokenSource(Timeouts.Longer);
            await Task.WhenAll(watchers.Values.Select(watcher => watcher.UntilSeenAsync(last, timeout.Token)));
        }
        finally
        {
            foreach (var watcher in watchers.Values)
                watcher.Dispose();
        }

        _faults.Should().BeEmpty();
        await AssertStoredAsync(cluster.ChannelOf(cluster.Members[0]));
    }

    private async Task HangAsync(
        ProcessCluster cluster,
        MemberClient[] clients,
        ServerProcess victim,
        Part part,
        TimeSpan hang
    )
    {
        var role = (await cluster.UntilSoundAsync()).Leader == victim ? "leader" : "follower";
        await Task.WhenAll(clients.Select(static client => client.GrantAsync()));
        using var over = new CancellationTokenSource();
        var running = Task.WhenAll(clients.Select(client => client.RunAsync(over.Token)));

        // Start the hang at the worst moment: just before the leases are renewed, so that the renewals meet the hang.
        await Task.Delay(MemberClient.RenewInterval * 0.9);
        var begun = BeginAsync(cluster, victim, part, cluster.Members.First(member => member != victim));
        await Task.Delay(hang);
        if (part != Part.Process)
            cluster.DiskOf(victim).HeldThreads.Should().BePositive($"the {part} of {victim.Name} must hang");
        cluster.DiskOf(victim).Release();
        victim.Process.Signal(ChildProcess.SignalContinue);
        await begun;

        // Keep the clients running while the member recovers, because its recovery must not delay them either.
        await cluster.UntilSoundAsync();
        await over.CancelAsync();
        await running.WaitAsync(Timeouts.Longer);
        CheckClients($"the {part} of {victim.Name} ({role}) hangs", clients.Where(client => client.Member != victim));
        foreach (var (key, revision) in clients.SelectMany(static client => client.Acknowledged))
            _acknowledged[key] = revision;
    }

    private Task BeginAsync(ProcessCluster cluster, ServerProcess victim, Part part, ServerProcess sound)
    {
        switch (part)
        {
            case Part.Log:
                cluster.DiskOf(victim).HangLog();
                return Task.CompletedTask;
            case Part.Store:
                cluster.DiskOf(victim).HangStore();
                // To apply this transaction, every member must read a value from its files. Whether the call succeeds
                // does not matter.
                var cold = ByteString.CopyFromUtf8(ColdKeys.Name(++_coldKey));
                var txn = new TxnRequest
                {
                    Compare =
                    {
                        new Compare
                        {
                            Key = cold,
                            Target = Compare.Types.CompareTarget.Value,
                            Value = ByteString.CopyFromUtf8("other"),
                        },
                    },
                    Failure =
                    {
                        new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("compared") } },
                    },
                };
                return Task.WhenAny(cluster.ChannelOf(sound).UnaryAsync(GrpcPaths.Txn, txn, TxnResponse.Parser));
            default:
                victim.Process.Signal(ChildProcess.SignalStop);
                return Task.CompletedTask;
        }
    }

    private void CheckClients(string round, IEnumerable<MemberClient> clients)
    {
        foreach (var client in clients)
        {
            var waits = client
                .Longest.OrderBy(static wait => wait.Key, StringComparer.Ordinal)
                .Select(static wait => $"{wait.Key} {wait.Value.TotalMilliseconds:f0} ms");
            var line =
                $"{round}: at {client.Member.Name}, {string.Join(", ", waits)}; refused: {string.Join(", ", client.Refusals)}";
            output.WriteLine(line);
            if (client.Longest.Values.Max() > _waitMax)
                _faults.Add(line);
            if (client.HasLostLease)
                _faults.Add($"{round}: the client of {client.Member.Name} lost its lease");
        }
    }

    private async Task AssertStoredAsync(GrpcChannel channel)
    {
        var request = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8("writer/"),
            RangeEnd = ByteString.CopyFromUtf8("writer0"),
            KeysOnly = true,
        };
        var stored = (await channel.UnaryAsync(GrpcPaths.Range, request, RangeResponse.Parser)).Kvs.ToDictionary(
            static pair => pair.Key.ToStringUtf8(),
            static pair => pair.ModRevision,
            StringComparer.Ordinal
        );
        // A key may have a later revision: an attempt with an unknown outcome may have been applied after its retry.
        _acknowledged.Where(put => stored.GetValueOrDefault(put.Key) < put.Value).Should().BeEmpty();
    }
}
