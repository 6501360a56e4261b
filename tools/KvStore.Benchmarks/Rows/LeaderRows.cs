using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Load;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>The pause of writes when the leader goes away.</summary>
internal static class LeaderRows
{
    private const string Method =
        "Three members with mutual TLS have new stores and the default timeouts. Clients send 200 puts a second to the two followers, "
        + "and give each up after half a second. The pause is the longest time in which no put is acknowledged.";

    private const int PutsPerSecond = 200;

    public static RowGroup All()
    {
        Row[] rows =
        [
            new("pause when its process is killed", Unit.Milliseconds, static run =>
                PauseAsync(run.Cluster, ChildProcess.SignalKill)
            ),
            new("pause when it is stopped in order", Unit.Milliseconds, static run =>
                PauseAsync(run.Cluster, ChildProcess.SignalTerminate)
            ),
            new("pause when it falls silent, as when its machine fails", Unit.Milliseconds, static run =>
                PauseAsync(run.Cluster, ChildProcess.SignalStop)
            ),
        ];
        return new RowGroup("Losing the leader", Members: 3, ClusterLifetime.Round, rows)
        {
            Method = Method,
            UsesTls = true,
        };
    }

    private static async Task<Measurement> PauseAsync(MeasuredCluster cluster, int signal)
    {
        using var channels = new Channels(cluster, connections: 3, members: 3);
        var acknowledged = new ConcurrentQueue<long>();
        // Each client sends one put a second, so a put that waits for its timeout delays no other.
        var plan = new LoadPlan
        {
            Channels = [.. channels.All.Skip(1)],
            Clients = PutsPerSecond,
            RatePerSecond = PutsPerSecond,
            Duration = Timeouts.Longest,
            OnAnswered = _ => acknowledged.Enqueue(Stopwatch.GetTimestamp()),
        };
        var puts = new PutWorkload(new KeySpace(), ClusterLoad.Options with { Timeout = TimeSpan.FromSeconds(0.5) });
        using var ending = new CancellationTokenSource();
        var load = new LoadRun(puts, plan).RunAsync(ending.Token);
        int before;
        try
        {
            await Until.TrueAsync(() => acknowledged.Count >= 2 * PutsPerSecond);
            before = acknowledged.Count;
            cluster.First.Process.Signal(signal);
            await Until.TrueAsync(() => signal == ChildProcess.SignalStop || cluster.First.Process.HasExited);
            var atEnd = acknowledged.Count;
            await Until.TrueAsync(() => acknowledged.Count >= atEnd + PutsPerSecond);
        }
        finally
        {
            await ending.CancelAsync();
            await load;
        }

        await cluster.ReviveFirstAsync();
        var times = acknowledged.Order().Skip(before - 1).ToList();
        var pause = times.Zip(times.Skip(1), Stopwatch.GetElapsedTime).Max();
        return new Measurement { Figure = pause.TotalMilliseconds };
    }
}
