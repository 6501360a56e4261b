using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A client that stays with one member. It renews a lease of 3 s, writes, reads, and waits for the events of its
/// writes. A refused call is retried, and counts as one wait until it succeeds.
/// </summary>
internal sealed class MemberClient(ServerProcess member, GrpcChannel channel, GaplessWatcher watcher)
{
    private const int LeaseSeconds = 3;

    /// <summary>etcd's clients renew after a third of the time to live.</summary>
    public static readonly TimeSpan RenewInterval = TimeSpan.FromSeconds(LeaseSeconds / 3.0);

    private static readonly TimeSpan _callInterval = TimeSpan.FromMilliseconds(50);

    private readonly ConcurrentDictionary<string, TimeSpan> _longest = new(StringComparer.Ordinal);
    private long _lease;

    public ServerProcess Member => member;

    /// <summary>The longest wait for each kind of answer.</summary>
    public IReadOnlyDictionary<string, TimeSpan> Longest => _longest;

    public ConcurrentDictionary<string, int> Refusals { get; } = new(StringComparer.Ordinal);

    /// <summary>The revisions of the acknowledged puts, by key.</summary>
    public Dictionary<string, long> Acknowledged { get; } = new(StringComparer.Ordinal);

    public bool HasLostLease { get; private set; }

    public async Task GrantAsync()
    {
        _lease = (
            await channel.UnaryAsync(
                GrpcPaths.LeaseGrant,
                new LeaseGrantRequest { TTL = LeaseSeconds },
                LeaseGrantResponse.Parser
            )
        ).ID;
        var put = new PutRequest { Key = ByteString.CopyFromUtf8($"lock/{_lease}"), Lease = _lease };
        await channel.UnaryAsync(GrpcPaths.Put, put, PutResponse.Parser);
    }

    /// <summary>
    /// Renews, writes and reads until <paramref name="until"/> is cancelled. Calls in flight still run to their end, so
    /// that their full latency is recorded.
    /// </summary>
    public Task RunAsync(CancellationToken until) =>
        Task.WhenAll(
            RepeatAsync(RenewInterval, RenewAsync, until),
            RepeatAsync(_callInterval, WriteAsync, until),
            RepeatAsync(_callInterval, ReadAsync, until)
        );

    private static async Task RepeatAsync(TimeSpan interval, Func<Task> work, CancellationToken until)
    {
        using var pace = new PeriodicTimer(interval);
        using var ending = until.Register(pace.Dispose);
        while (await pace.WaitForNextTickAsync(CancellationToken.None))
            await work();
        await work();
    }

    private async Task RenewAsync()
    {
        var request = new LeaseKeepAliveRequest { ID = _lease };
        var renewed = await TimeAsync("renewal", () =>
            channel.UnaryAsync(GrpcPaths.LeaseKeepAlive, request, LeaseKeepAliveResponse.Parser)
        );
        if (renewed.TTL != LeaseSeconds)
            HasLostLease = true;
    }

    private async Task WriteAsync()
    {
        var key = $"writer/{_lease}/{Acknowledged.Count}";
        var revision = (await TimeAsync("put", () => channel.PutAsync(key, key))).Header.Revision;
        Acknowledged[key] = revision;
        await TimeAsync("event", async () =>
        {
            using var timeout = new CancellationTokenSource(Timeouts.Usual);
            await watcher.UntilSeenAsync(revision, timeout.Token);
            return revision;
        });
    }

    private async Task ReadAsync()
    {
        if ((await TimeAsync("read", () => channel.GetAsync($"lock/{_lease}"))).Count == 0)
            HasLostLease = true;
    }

    private async Task<T> TimeAsync<T>(string kind, Func<Task<T>> call)
    {
        var began = Stopwatch.GetTimestamp();
        using var pause = new PeriodicTimer(_callInterval);
        while (true)
        {
            try
            {
                var answer = await call();
                var waited = Stopwatch.GetElapsedTime(began);
                _longest.AddOrUpdate(kind, waited, (_, before) => waited > before ? waited : before);
                return answer;
            }
            catch (GrpcException refused)
                when (refused.Code
                        is StatusCode.Unavailable
                            or StatusCode.DeadlineExceeded
                            or StatusCode.ResourceExhausted
                )
            {
                Refusals.AddOrUpdate($"{kind}: {refused.Status.Message}", 1, static (_, count) => count + 1);
            }

            await pause.WaitForNextTickAsync();
        }
    }
}
