using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests a client of a three-member cluster whose leader is killed.</summary>
[Trait("Tier", "e2e")]
public sealed class FailoverTests
{
    private const int Writers = 4;

    /// <summary>
    /// Writers put distinct keys while the leader is killed, and afterwards. No put may be applied twice, and each
    /// acknowledged put must have its reported revision. A watch must see each put once, and a session must survive.
    /// </summary>
    [Fact]
    public async Task LeaderKilled_WritesGoOn_NoneTwice_NoEventLost_NoLeaseLost()
    {
        using var cluster = await ProcessCluster.StartAsync(
            new() { Flags = static _ => ["--heartbeat-interval", "50", "--election-timeout", "500"] }
        );
        using var client = new KvClient(
            new KvClientOptions { Endpoints = cluster.Endpoints, CallTimeout = Timeouts.Usual }
        );
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(20), Limits.Patient());
        await using var watch = await client.Watch.StartAsync(
            KeyRange.Prefix("put/"),
            cancellationToken: Limits.Patient()
        );
        var leader = await cluster.LeaderAsync();
        var killed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var begun = new CountdownEvent(Writers);
        var writing = Task.WhenAll(
            Enumerable.Range(0, Writers).Select(writer => WriteAsync(client, writer, begun, killed.Task))
        );
        await Task.Run(() => begun.Wait(Timeouts.Usual));
        await leader.KillAsync();
        killed.SetResult();
        var outcomes = (await writing).SelectMany(each => each).ToDictionary(pair => pair.Key, pair => pair.Revision);

        var held = new Dictionary<string, KvEntry>(StringComparer.Ordinal);
        await foreach (
            var entry in client.Kv.ReadAllAsync(KeyRange.Prefix("put/"), cancellationToken: Limits.Patient())
        )
            held.Add(entry.Key.ToString(), entry);
        Assert.All(held.Values, entry => entry.Version.Should().Be(1));
        Assert.All(outcomes.Where(outcome => outcome.Value is not null), outcome =>
            held[outcome.Key].ModRevision.Value.Should().Be(outcome.Value)
        );
        Assert.All(held.Keys, key => outcomes.ContainsKey(key).Should().BeTrue());

        var seen = new List<string>();
        while (seen.Count < held.Count)
            seen.AddRange((await watch.ReadAsync(Limits.Patient())).Events.Select(change => change.Key.ToString()));
        seen.Should().Equal(held.Values.OrderBy(entry => entry.ModRevision).Select(entry => entry.Key.ToString()));
        session.Lost.IsCancellationRequested.Should().BeFalse();
    }

    /// <summary>
    /// Writes until ten puts after the kill are acknowledged. A null revision means that the outcome is unknown.
    /// </summary>
    private static async Task<List<(string Key, long? Revision)>> WriteAsync(
        KvClient client,
        int writer,
        CountdownEvent begun,
        Task killed
    )
    {
        var outcomes = new List<(string Key, long? Revision)>();
        var isBegun = false;
        var after = 0;
        for (var i = 0; after < 10; i++)
        {
            var key = $"put/{writer}/{i}";
            try
            {
                var put = await client.Kv.PutAsync(key, "value");
                outcomes.Add((key, put.Revision.Value));
                after += killed.IsCompleted ? 1 : 0;
            }
            catch (GrpcException unknown) when (unknown.Code == StatusCode.Unavailable)
            {
                outcomes.Add((key, null));
            }

            if (!isBegun && outcomes.Count >= 20)
            {
                isBegun = true;
                begun.Signal();
            }
        }

        return outcomes;
    }
}
