using System.Globalization;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// A leader that resumes after SIGSTOP still believes that it leads, although the other members have written without
/// it. It must not serve stale reads (R4 in testing/failures.md).
/// </summary>
[Trait("Tier", "e2e")]
public sealed class PausedLeaderTests
{
    private const int Readers = 20;
    private const int Counted = 20;

    private int _answered;

    private long _acknowledged;

    // The revision of the last acknowledged put. A read that starts later must see at least this revision.
    private long _revision;

    [Fact]
    public async Task LeaderStoppedAndContinued_ServesNoStaleRead()
    {
        using var cluster = await ProcessCluster.StartWithTlsAsync(3);
        var leader = await cluster.LeaderAsync();
        using var toLeader = cluster.Connect(leader);
        using var toOthers = cluster.Connect(cluster.Members.Where(member => member != leader));
        var term = (await toLeader.PutAsync("counter", "0")).Header.RaftTerm;
        using var over = new CancellationTokenSource();
        // Some reads will wait in the sockets of the paused leader, and others will arrive just after it resumes.
        var readers = Enumerable.Range(0, Readers).Select(_ => ReadAsync(toLeader, over.Token)).ToArray();

        leader.Process.Signal(ChildProcess.SignalStop);
        // Only a new leader can acknowledge these puts.
        await CountAsync(toOthers, static () => true);
        leader.Process.Signal(ChildProcess.SignalContinue);
        // Keep writing until the old leader has answered the waiting reads and as many new reads.
        var before = Volatile.Read(ref _answered);
        await CountAsync(toOthers, () =>
            Volatile.Read(ref _answered) > before + 2 * Readers || readers.Any(static reader => reader.IsFaulted)
        );

        await over.CancelAsync();
        await Task.WhenAll(readers);
        (await toOthers.GetAsync("counter", Timeouts.Longer)).Header.RaftTerm.Should().BeGreaterThan(term);
    }

    /// <summary>
    /// Puts increasing numbers to the key "counter", until the value has grown by at least <c>Counted</c> and
    /// <c>isEnough</c> returns true.
    /// </summary>
    private async Task CountAsync(GrpcChannel channel, Func<bool> isEnough)
    {
        using var limit = new CancellationTokenSource(Timeouts.Longer);
        var goal = Interlocked.Read(ref _acknowledged) + Counted;
        for (var next = goal - Counted + 1; Interlocked.Read(ref _acknowledged) < goal || !isEnough(); next++)
        {
            limit.Token.ThrowIfCancellationRequested();
            try
            {
                var put = await channel.PutAsync(
                    "counter",
                    next.ToString(CultureInfo.InvariantCulture),
                    TimeSpan.FromSeconds(1)
                );
                Interlocked.Exchange(ref _revision, put.Header.Revision);
                Interlocked.Exchange(ref _acknowledged, next);
            }
            catch (GrpcException)
            {
                // There is no leader yet. The failed put may be applied after the next put, so reads compare revisions,
                // not values.
            }
        }
    }

    private async Task ReadAsync(GrpcChannel channel, CancellationToken until)
    {
        while (!until.IsCancellationRequested)
        {
            var floor = Interlocked.Read(ref _revision);
            RangeResponse answer;
            try
            {
                answer = await channel.GetAsync("counter", Timeouts.Longer);
            }
            catch (GrpcException)
            {
                continue;
            }

            var seen = answer.Kvs[0].ModRevision;
            seen.Should()
                .BeGreaterThanOrEqualTo(floor, $"a read that began when revision {floor} was written returned {seen}");
            Interlocked.Increment(ref _answered);
        }
    }
}
