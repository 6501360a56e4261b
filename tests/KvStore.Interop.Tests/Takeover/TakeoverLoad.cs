using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Protocol.Etcd;

namespace KvStore.Interop.Tests;

/// <summary>
/// Clients that write, renew a lease and watch through a takeover, and remember what was acknowledged.
/// </summary>
internal sealed class TakeoverLoad(KvClient client) : IAsyncDisposable
{
    private const long Lease = 77;

    /// <summary>
    /// The timeout of each call. The load then sends the next call, as a client with a short timeout would.
    /// </summary>
    private static readonly TimeSpan _callTime = TimeSpan.FromSeconds(2);

    private readonly CancellationTokenSource _stop = new();
    private readonly CancellationTokenSource _stopWatch = new();
    private readonly ConcurrentQueue<(string Key, long Revision, long At)> _acknowledged = new();
    private readonly ConcurrentQueue<(string Key, long Revision)> _watched = new();
    private readonly List<Task> _writers = [];
    private Task _watching = Task.CompletedTask;
    private long _first;
    private long _renewals;
    private string _lastError = "";

    /// <summary>The longest time between two acknowledged writes.</summary>
    public TimeSpan LongestPause
    {
        get
        {
            var times = _acknowledged.Select(static write => write.At).Order().ToList();
            return times.Zip(times.Skip(1), Stopwatch.GetElapsedTime).Max();
        }
    }

    public static PutRequest Put(string key, long lease = 0) =>
        new()
        {
            Key = ByteString.CopyFromUtf8(key),
            Value = ByteString.CopyFromUtf8(key),
            Lease = lease,
        };

    public async Task StartAsync()
    {
        await client.Lease.GrantAsync(new LeaseGrantRequest { ID = Lease, TTL = 120 });
        _first = (await client.Kv.PutAsync(Put("leased", Lease))).Header.Revision;
        _watching = WatchAsync();
        _writers.AddRange(
            RepeatAsync(PutAsync),
            RepeatAsync(TransactAsync),
            RepeatAsync(RenewAsync),
            RepeatAsync(PutWithShortLeaseAsync)
        );
        await UntilMoreAsync();
    }

    /// <summary>
    /// Waits until the given number of further writes and one further lease renewal have been acknowledged.
    /// </summary>
    public async Task UntilMoreAsync(int writes = 30)
    {
        var written = _acknowledged.Count;
        var renewed = Volatile.Read(ref _renewals);
        await EtcdCluster.UntilAsync(
            () =>
                (_acknowledged.Count >= written + writes && Volatile.Read(ref _renewals) > renewed)
                || _writers.Exists(static writer => writer.IsFaulted),
            () => $"the clients make no progress: {_lastError}"
        );
    }

    /// <summary>
    /// Stops the writers. Every acknowledged write must be on each member at its revision, and the watch must have seen
    /// every revision.
    /// </summary>
    public async Task CheckAsync(IEnumerable<KvClient> members)
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
        var last = _acknowledged.Max(static write => write.Revision);
        var acknowledged = _acknowledged.Select(static write => (write.Key, write.Revision)).ToList();
        foreach (var member in members)
        {
            var all = await member.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFromUtf8("w"), RangeEnd = ByteString.CopyFromUtf8("x") }
            );
            acknowledged
                .Except(
                    all.Kvs.Where(static pair => pair.Key == pair.Value)
                        .Select(static pair => (pair.Key.ToStringUtf8(), pair.ModRevision))
                )
                .Should()
                .BeEmpty();
        }

        await EtcdCluster.UntilAsync(
            () => _watching.IsCompleted || _watched.Any(seen => seen.Revision >= last),
            () => "the watch is behind"
        );
        await _stopWatch.CancelAsync();
        await _watching;
        var revisions = _watched.Select(static seen => seen.Revision).Distinct().ToList();
        revisions.Should().Equal(revisions.Select((_, i) => _first + i));
        _watched.Should().OnlyHaveUniqueItems();
        acknowledged.Except(_watched).Should().BeEmpty();
        (await client.Lease.TimeToLiveAsync(new LeaseTimeToLiveRequest { ID = Lease, Keys = true }))
            .Keys.Should()
            .Equal(ByteString.CopyFromUtf8("leased"));
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _stopWatch.CancelAsync();
        await Task.WhenAll([.. _writers, _watching]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
        _stopWatch.Dispose();
    }

    private async Task RepeatAsync(Func<int, CancellationToken, Task> call)
    {
        using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        for (var i = 0; !_stop.IsCancellationRequested; i++)
        {
            using var limit = new CancellationTokenSource(_callTime);
            try
            {
                await call(i, limit.Token);
            }
            catch (Exception unknown) when (unknown is GrpcException or OperationCanceledException)
            {
                _lastError = unknown.Message;
            }

            await pace.WaitForNextTickAsync();
        }
    }

    private async Task PutAsync(int i, CancellationToken limit) =>
        Note($"w/put/{i}", (await client.Kv.PutAsync(Put($"w/put/{i}"), limit)).Header);

    private async Task TransactAsync(int i, CancellationToken limit)
    {
        var put = Put($"w/txn/{i}");
        var answer = await client.Kv.TxnAsync(
            new TxnRequest
            {
                Compare =
                {
                    new Compare
                    {
                        Key = put.Key,
                        Target = Compare.Types.CompareTarget.Version,
                        Version = 0,
                    },
                },
                Success =
                {
                    new RequestOp { RequestPut = put },
                    new RequestOp { RequestPut = Put($"passing/{i}") },
                    new RequestOp
                    {
                        RequestDeleteRange = new DeleteRangeRequest
                        {
                            Key = ByteString.CopyFromUtf8($"passing/{i - 1}"),
                        },
                    },
                },
            },
            limit
        );
        answer.Succeeded.Should().BeTrue("a transaction is applied once");
        Note($"w/txn/{i}", answer.Header);
    }

    private async Task RenewAsync(int i, CancellationToken limit)
    {
        if (i % 5 == 0 && (await client.Lease.KeepAliveOnceAsync(Lease, limit)).TTL > 0)
            Interlocked.Increment(ref _renewals);
    }

    /// <summary>
    /// On every fifth call, puts a key with a lease whose requested TTL is below etcd's minimum. Such leases expire
    /// before, during and after the switch from etcd to KvStore.
    /// </summary>
    private async Task PutWithShortLeaseAsync(int i, CancellationToken limit)
    {
        if (i % 5 == 0)
            await client.Kv.PutAsync(
                Put($"short/{i}", (await client.Lease.GrantAsync(new LeaseGrantRequest { TTL = 1 }, limit)).ID),
                limit
            );
    }

    private void Note(string key, ResponseHeader header) =>
        _acknowledged.Enqueue((key, header.Revision, Stopwatch.GetTimestamp()));

    private async Task WatchAsync()
    {
        try
        {
            await foreach (
                var batch in client.Watch.WatchAsync(
                    KeyRange.All,
                    new WatchOptions { From = new(_first) },
                    _stopWatch.Token
                )
            )
            {
                foreach (var change in batch.Events)
                    _watched.Enqueue((change.Key.ToString(), change.Entry.ModRevision.Value));
            }
        }
        catch (Exception) when (_stopWatch.IsCancellationRequested)
        {
            // The test has stopped the watch.
        }
    }
}
