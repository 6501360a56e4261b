using System.Buffers.Binary;
using System.Globalization;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Load;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Puts new keys, as an application does: each client has its own connections, and uses another member if one does not
/// answer.
/// </summary>
internal sealed class CheckPuts(IReadOnlyList<KvClient> clients, CheckKeys keys) : IWorkload
{
    public string Name => "put";

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) => new Client(clients[number], keys);

    public string ReasonOf(GrpcException failed) => ErrorText.Of(failed);

    /// <summary>
    /// A plan that waits for all puts at its end, so that none is applied after the keys are deleted.
    /// </summary>
    public LoadPlan Plan(TimeProvider time) =>
        new()
        {
            Clients = clients.Count,
            FinishesCalls = true,
            Time = time,
        };

    // The caller disposes the client.
    private sealed class Client(KvClient client, CheckKeys keys) : ILoadClient
    {
        public async ValueTask<long> CallAsync(CancellationToken cancellationToken) =>
            (
                await client.Kv.PutAsync(new PutRequest { Key = keys.Next(), Value = keys.Value }, cancellationToken)
            ).CalculateSize();

        public void Dispose() { }
    }
}

/// <summary>Random keys of one length under a prefix, and a value of zeros. Thread-safe.</summary>
internal sealed class CheckKeys(ByteString prefix, int keyBytes, int valueBytes)
{
    private readonly Lock _lock = new();
    private readonly Prng _random = new(Entropy.NextSeed());

    public ByteString Prefix => prefix;

    public ByteString Value { get; } = ByteString.CopyFrom(new byte[valueBytes]);

    public ByteString Next()
    {
        var key = new byte[prefix.Length + keyBytes];
        prefix.CopyTo(key, 0);
        lock (_lock)
            BinaryPrimitives.WriteUInt64BigEndian(key.AsSpan(prefix.Length), _random.NextUInt64());
        return UnsafeByteOperations.UnsafeWrap(key);
    }
}

/// <summary>
/// The load of `check perf`. Each client has its own connection. The cluster must reach nine tenths of `PutsPerSecond`,
/// the rate of all clients together.
/// </summary>
internal sealed record PerfLoad(int PutsPerSecond, int Clients, TimeSpan Duration)
{
    private static readonly TimeSpan _minute = TimeSpan.FromSeconds(60);

    /// <summary>One of etcd's four loads, or null.</summary>
    public static PerfLoad? Named(string name) =>
        name switch
        {
            "s" or "small" => new PerfLoad(150, 50, _minute),
            "m" or "medium" => new PerfLoad(1000, 200, _minute),
            "l" or "large" => new PerfLoad(8000, 500, _minute),
            "xl" or "xLarge" => new PerfLoad(15000, 1000, _minute),
            _ => null,
        };
}

/// <summary>
/// How many keys `check datascale` writes, and with how many clients. Each client has its own connection.
/// </summary>
internal sealed record DatascaleLoad(int Pairs, int Clients)
{
    /// <summary>The size of a key and its value, without the prefix.</summary>
    public const int PairBytes = 1024;

    /// <summary>One of etcd's four loads, or null.</summary>
    public static DatascaleLoad? Named(string name) =>
        name switch
        {
            "s" or "small" => new DatascaleLoad(10_000, 50),
            "m" or "medium" => new DatascaleLoad(100_000, 200),
            "l" or "large" => new DatascaleLoad(1_000_000, 500),
            "xl" or "xLarge" => new DatascaleLoad(3_000_000, 1000),
            _ => null,
        };
}

/// <summary>
/// Checks the result of a `check perf` run against etcd's criteria, and gives one output line per criterion.
/// </summary>
internal static class PerfVerdict
{
    private const double ThroughputShareMin = 0.9;
    private const double SlowestSecondsMax = 0.5;
    private const double DeviationSecondsMax = 0.1;

    public static (IReadOnlyList<string> Lines, bool Passed) Of(LoadResult found, int putsPerSecond)
    {
        var lines = new List<string>();
        var slowestSeconds = found.Latency.Micros(100) / 1e6;
        var deviationSeconds = found.Latency.StandardDeviationMicros / 1e6;
        var passed = found.Failures.Count == 0;
        if (!passed)
            lines.AddRange(ErrorsOf(found));
        var rounded = (long)found.PerSecond + 1;
        Report(
            found.PerSecond / putsPerSecond > ThroughputShareMin,
            $"PASS: Throughput is {rounded} writes/s",
            $"FAIL: Throughput too low: {rounded} writes/s"
        );
        Report(
            slowestSeconds <= SlowestSecondsMax,
            $"PASS: Slowest request took {Shown(slowestSeconds)}s",
            $"Slowest request took too long: {Shown(slowestSeconds)}s"
        );
        Report(
            deviationSeconds <= DeviationSecondsMax,
            $"PASS: Stddev is {Shown(deviationSeconds)}s",
            $"Stddev too high: {Shown(deviationSeconds)}s"
        );
        lines.Add(passed ? "PASS" : "FAIL");
        return (lines, passed);

        void Report(bool isMet, string good, string bad)
        {
            passed &= isMet;
            lines.Add(isMet ? good : bad);
        }
    }

    public static IEnumerable<string> ErrorsOf(LoadResult found) =>
        found.Failures.Select(error => $"FAIL: ERROR({error.Key}) -> {error.Value}").Prepend("FAIL: too many errors");

    private static string Shown(double seconds) => seconds.ToString("F6", CultureInfo.InvariantCulture);
}
