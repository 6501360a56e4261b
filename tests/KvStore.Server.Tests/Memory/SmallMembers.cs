using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>The flags, calls and checks that the tests of members with little memory share.</summary>
internal static class SmallMembers
{
    public const long Mebi = 1 << 20;

    private static readonly CallOptions _patient = new() { Timeout = TimeSpan.FromSeconds(60) };

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static ByteString Noise(int bytes, int seed = 1)
    {
        var noise = new byte[bytes];
        new Random(seed).NextBytes(noise);
        return UnsafeByteOperations.UnsafeWrap(noise);
    }

    /// <summary>The election timeout is long, because other tests keep the machine busy.</summary>
    public static Task<ProcessCluster> StartAsync(
        long[] mebibytes,
        bool inGroups = false,
        bool hasTls = false,
        int electionMilliseconds = 5000,
        params string[] further
    )
    {
        string[] flags =
        [
            $"--election-timeout={electionMilliseconds}",
            "--heartbeat-interval=100",
            "--quota-backend-bytes=-1",
            .. further,
        ];
        var options = new ProcessClusterOptions
        {
            Members = mebibytes.Length,
            BudgetsMebibytes = mebibytes,
            HasControlGroups = inGroups,
            HasTls = hasTls,
            SharesCertificate = true,
            Flags = _ => flags,
        };
        return ProcessCluster.StartAsync(options);
    }

    public static Task<PutResponse> PutAsync(GrpcChannel channel, string key, ByteString value) =>
        CallAsync(channel, "KV/Put", new PutRequest { Key = Bytes(key), Value = value }, PutResponse.Parser);

    public static RangeRequest All(string prefix) => new() { Key = Bytes(prefix), RangeEnd = Bytes(prefix + "~") };

    public static Task<RangeResponse> RangeAsync(GrpcChannel channel, RangeRequest range) =>
        CallAsync(channel, "KV/Range", range, RangeResponse.Parser);

    public static Task CompactAsync(GrpcChannel channel, long revision) =>
        CallAsync(
            channel,
            "KV/Compact",
            new CompactionRequest { Revision = revision, Physical = true },
            CompactionResponse.Parser
        );

    public static async Task DisarmAsync(GrpcChannel channel)
    {
        foreach (
            var alarm in (
                await CallAsync(channel, "Maintenance/Alarm", new AlarmRequest(), AlarmResponse.Parser)
            ).Alarms
        )
        {
            var disarm = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm,
            };
            await CallAsync(channel, "Maintenance/Alarm", disarm, AlarmResponse.Parser);
        }
    }

    public static async Task<TResponse> CallAsync<TRequest, TResponse>(
        GrpcChannel channel,
        string method,
        TRequest request,
        MessageParser<TResponse> parser
    )
        where TRequest : class, IMessage<TRequest>
        where TResponse : class, IMessage<TResponse> =>
        await channel.UnaryAsync(GrpcPaths.EtcdPackage + method, request, parser, _patient);

    /// <summary>Repeats a call until it succeeds.</summary>
    public static async Task<T> EventuallyAsync<T>(Func<Task<T>> call)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(90));
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (true)
        {
            try
            {
                return await call();
            }
            catch (GrpcException) when (!limit.IsCancellationRequested)
            {
                await poll.WaitForNextTickAsync();
            }
        }
    }

    public static GrpcChannel OpenChannel(this ProcessCluster cluster, int member) =>
        cluster.OpenChannel(cluster.Members[member], new() { ConnectTimeout = TimeSpan.FromSeconds(30) });

    public static void AssertAllLive(this ProcessCluster cluster)
    {
        foreach (var member in cluster.Members)
        {
            var said = member.Process.Errors;
            var last = said[Math.Max(said.Length - 3000, 0)..];
            member
                .Process.HasExited.Should()
                .BeFalse(
                    $"no load ends a member, but {member.Name} had {cluster.PeakBytes / Mebi} MiB and said: {last}"
                );
            var failed = said.IndexOf("OutOfMemory", StringComparison.Ordinal);
            failed
                .Should()
                .Be(
                    -1,
                    $"{member.Name} stays within its heap, but said: {said[Math.Max(failed, 0)..Math.Min(failed + 2000, said.Length)]}"
                );
        }
    }
}
