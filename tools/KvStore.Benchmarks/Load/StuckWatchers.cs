using System.Globalization;
using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>
/// Watchers that never read what they are sent, in a process of their own: what they cost a client is not to be
/// measured with the server.
/// </summary>
internal sealed class StuckWatchers : IDisposable
{
    /// <summary>The program's word for that process, before an endpoint, a prefix and how many.</summary>
    public const string Command = "stuck-watchers";

    private const int Connections = 10;

    /// <summary>A thousand streams are there within a second.</summary>
    private static readonly TimeSpan StartLimit = TimeSpan.FromSeconds(30);

    private readonly ChildProcess _process;

    private StuckWatchers(ChildProcess process) => _process = process;

    /// <summary>Returns when the first member counts them all.</summary>
    public static async Task<StuckWatchers> StartAsync(MeasuredCluster cluster, string prefix, int count)
    {
        var watchers = new StuckWatchers(
            ChildProcess.Start(
                Environment.ProcessPath!,
                [Command, cluster.Endpoints[0], prefix, count.ToString(CultureInfo.InvariantCulture)]
            )
        );
        try
        {
            using var limit = new CancellationTokenSource(StartLimit);
            using var looks = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
            while (await cluster.WatchersAsync() < count)
                await looks.WaitForNextTickAsync(limit.Token);
            return watchers;
        }
        catch
        {
            watchers.Dispose();
            throw;
        }
    }

    /// <summary>
    /// The body of the child process. It runs until standard input closes, which also happens when the parent exits.
    /// </summary>
    public static async Task<int> HoldAsync(string endpoint, string prefix, int count)
    {
        var create = new WatchRequest
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = ByteString.CopyFromUtf8(prefix),
                RangeEnd = KeySpace.EndOf(prefix),
            },
        }.ToByteArray();
        var channels = Enumerable
            .Range(0, Connections)
            .Select(_ => new GrpcChannel("http://" + endpoint, WatchPlan.StuckOptions))
            .ToList();
        var streams = new List<StreamCall>(count);
        for (var number = 0; number < count; number++)
        {
            streams.Add(
                channels[number % Connections]
                    .OpenStream("/etcdserverpb.Watch/Watch", ClusterLoad.Options, CancellationToken.None)
            );
            await streams[^1].WriteAsync(create, CancellationToken.None);
        }

        await Console.In.ReadToEndAsync();
        GC.KeepAlive(streams);
        return 0;
    }

    public void Dispose() => _process.Dispose();
}
