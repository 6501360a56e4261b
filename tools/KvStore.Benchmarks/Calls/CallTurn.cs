using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The calls of one turn of a row. They share a time limit, and their streams end with the turn.</summary>
/// <param name="target">The side whose turn it is.</param>
/// <param name="channels">A connection to each member, the leader's first; or one to the proxy.</param>
internal sealed class CallTurn(CallTarget target, IReadOnlyList<GrpcChannel> channels) : IDisposable
{
    /// <summary>The clients of a small call.</summary>
    public const int ManyClients = 16;

    /// <summary>The clients of a transaction of many operations.</summary>
    public const int FewClients = 4;

    /// <summary>No lease expires during a run, where its revocation would count for another row.</summary>
    public static readonly TimeSpan LeaseTime = TimeSpan.FromDays(1);

    private readonly CancellationTokenSource _limit = new(target.Options.TurnLimit);
    private readonly List<IDisposable> _owned = [];

    public CallTarget Target => target;

    public CallsOptions Options => target.Options;

    public StoredKeys Stored => target.Stored;

    public IReadOnlyList<GrpcChannel> Channels => channels;

    public GrpcChannel First => channels[0];

    public CancellationToken Limit => _limit.Token;

    /// <summary>Keys that no other turn uses. They are not written yet.</summary>
    public KeySpace NewKeys(int count) =>
        StoredKeys.Space($"{Guid.NewGuid().ToString("N")[..12]}/", count, Options.ValueBytes);

    public Task<TResponse> CallAsync<TResponse>(
        GrpcChannel channel,
        string path,
        IMessage request,
        MessageParser<TResponse> parser
    )
        where TResponse : IMessage<TResponse> =>
        channel.UnaryAsync(
            path,
            request.ToByteArray(),
            answer => parser.ParseFrom(answer.Span),
            target.CallOptions,
            Limit
        );

    public Task<RangeResponse> RangeAsync(GrpcChannel channel, RangeRequest request) =>
        CallAsync(channel, GrpcPaths.Range, request, RangeResponse.Parser);

    public Task<PutResponse> PutAsync(GrpcChannel channel, PutRequest request) =>
        CallAsync(channel, GrpcPaths.Put, request, PutResponse.Parser);

    public async Task<long> RevisionAsync(GrpcChannel channel)
    {
        var answer = await RangeAsync(channel, new RangeRequest { Key = Stored.Listed.Start() });
        return answer.Header.Revision;
    }

    public async Task ExpectKeysAsync(KeySpace keys, long expected)
    {
        var request = keys.ListRequest();
        request.CountOnly = true;
        var answer = await RangeAsync(First, request);
        Expect.Count(answer.Count, expected, "stored keys");
    }

    /// <summary>Runs the steps with each number below the count, on the load generator. Returns the count.</summary>
    public async Task<long> RepeatAsync(long count, int clients, Func<GrpcChannel, long, Task> steps)
    {
        await ClusterLoad.CompleteAsync(new NumberedSteps(steps), channels, clients, count);
        return count;
    }

    /// <summary>Writes each key once, in random order.</summary>
    public Task FillAsync(KeySpace keys, long lease = 0)
    {
        var batches = new BatchPutWorkload(keys, target.CallOptions with { Timeout = Options.TurnLimit })
        {
            Order = BatchPutWorkload.RandomOrder(keys, seed: 1),
            Lease = lease,
        };
        return ClusterLoad.CompleteAsync(batches, channels, FewClients, batches.Calls);
    }

    public async Task<long[]> GrantAsync(int count)
    {
        var leases = new long[count];
        var request = new LeaseGrantRequest { TTL = (long)LeaseTime.TotalSeconds };
        await RepeatAsync(count, ManyClients, async (channel, number) =>
        {
            var granted = await CallAsync(channel, GrpcPaths.LeaseGrant, request, LeaseGrantResponse.Parser);
            Expect.Count(granted.TTL, request.TTL, "seconds to live");
            leases[number] = granted.ID;
        });
        return leases;
    }

    /// <summary>Keeps a stream until the turn has been measured.</summary>
    public T Own<T>(T stream)
        where T : IDisposable
    {
        _owned.Add(stream);
        return stream;
    }

    public void Dispose()
    {
        _limit.Cancel();
        _owned.ForEach(static stream => stream.Dispose());
        _limit.Dispose();
    }

    private sealed class NumberedSteps(Func<GrpcChannel, long, Task> steps) : IWorkload
    {
        private long _last = -1;

        public string Name => "steps";

        public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) =>
            new StepsClient(() => steps(plan.ChannelOf(number), Interlocked.Increment(ref _last)));
    }
}
