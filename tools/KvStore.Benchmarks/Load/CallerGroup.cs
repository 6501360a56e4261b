using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Etcd;
using static System.FormattableString;

namespace KvStore.Benchmarks;

/// <summary>
/// A group of callers that run one workload, on connections that no other group uses. Each caller has one call in
/// flight at a time.
/// </summary>
internal sealed record CallerGroup(string Name, IWorkload Workload, int Callers)
{
    /// <summary>
    /// This timeout is far longer than the server's request timeout, so that the server decides whether a call fails.
    /// </summary>
    public static readonly CallOptions Patient = new() { Timeout = TimeSpan.FromSeconds(30) };

    /// <summary>The keys that <see cref="Lists"/> reads, 5 MB in total. Put them into the store first.</summary>
    public static readonly KeySpace ListedKeys = new()
    {
        Prefix = "listed/",
        Count = 500,
        ValueBytes = 10_000,
    };

    /// <summary>The timeout of Kubernetes' leader elections.</summary>
    private static readonly CallOptions _inTime = new() { Timeout = TimeSpan.FromSeconds(5) };

    private static readonly KeySpace _quietKeys = new() { Prefix = "quiet/", Count = 10 };

    /// <summary>
    /// A client with small puts and linearizable reads. It has enough callers to keep its rate even if each call lasts
    /// until its timeout.
    /// </summary>
    public static CallerGroup Quiet { get; } =
        new("quiet client", new MixedWorkload(_quietKeys, _inTime, readPercent: 50), Callers: 100) { PerSecond = 20 };

    public int Connections { get; init; } = 1;

    public Route Through { get; init; } = Route.Leader;

    /// <summary>The rate of the whole group. Without a rate, each caller calls again as soon as it can.</summary>
    public double? PerSecond { get; init; }

    /// <summary>If set, the group makes this many calls, however long they take.</summary>
    public long? Total { get; init; }

    public static CallerGroup Puts(int callers, int bytes) => Puts(callers, bytes, Patient);

    public static CallerGroup Puts(int callers, int bytes, CallOptions options)
    {
        var keys = new KeySpace
        {
            Prefix = Invariant($"puts-{bytes}/"),
            Count = callers,
            ValueBytes = bytes,
        };
        return new CallerGroup(Invariant($"puts of {bytes:N0} bytes"), new PutWorkload(keys, options), callers);
    }

    public static CallerGroup Reads(int callers) =>
        new("reads", new RangeWorkload(_quietKeys, Patient, isSerializable: false), callers);

    public static CallerGroup Lists(int callers)
    {
        var all = new RangeRequest { Key = ListedKeys.Key(0), RangeEnd = ListedKeys.End };
        return new CallerGroup("lists", new ListWorkload("list", all, Patient), callers);
    }

    /// <summary>Every call counts: there is no warm-up, and the calls that are open at the end are awaited.</summary>
    public async Task<GroupResult> RunAsync(MeasuredCluster cluster, TimeSpan duration)
    {
        var urls = Through == Route.AllMembers ? cluster.Urls : [cluster.Urls[(int)Through]];
        var options = new GrpcChannelOptions { Tls = cluster.Certificates?.ClientOptions };
        var channels = new List<GrpcChannel>();
        try
        {
            for (var number = 0; number < Connections; number++)
                channels.Add(new GrpcChannel(urls[number % urls.Count], options));
            var plan = new LoadPlan
            {
                Channels = channels,
                Clients = Callers,
                Duration = duration,
                Total = Total,
                RatePerSecond = PerSecond,
                FinishesCalls = true,
            };
            var load = await Task.Run(() => new LoadRun(Workload, plan).RunAsync(CancellationToken.None));
            return new GroupResult(Connections == 0 ? Name : $"{Name} ({Through})", load);
        }
        finally
        {
            channels.ForEach(static channel => channel.Dispose());
        }
    }
}

/// <summary>
/// The members to which a group of callers connects. The values are in the order of <see cref="MeasuredCluster.Urls"/>.
/// </summary>
internal enum Route
{
    Leader,
    Follower,
    OtherFollower,
    AllMembers,
}

internal sealed record GroupResult(string Name, LoadResult Load)
{
    public bool AllSucceeded => Load is { Done: > 0, Failures.Count: 0 };

    public double Millis(double percent) => Load.Latency.Micros(percent) / 1000;

    public override string ToString()
    {
        var counts = Invariant($"{Name}: {Load.Done:N0} done, {Load.Failures.Values.Sum():N0} failed");
        var times = Invariant($"median {Millis(50):N0} ms, 99 % {Millis(99):N0} ms, longest {Millis(100):N0} ms");
        return string.Join("; ", [counts, times, .. Load.Failures.Select(OverloadReport.Counted)]);
    }
}
