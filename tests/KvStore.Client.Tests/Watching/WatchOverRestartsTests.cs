using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests watches across compactions, kills and restarts, on servers that no other class uses.</summary>
[Trait("Tier", "e2e")]
public sealed class WatchOverRestartsTests(Members own) : IClassFixture<Members>
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Watch_FromACompactedRevision_IsRefusedWithTheRevision(string which)
    {
        var server = own[which];
        using var client = new KvClient(server.Endpoint);
        await client.Kv.PutAsync("key", "1");
        var last = (await client.Kv.PutAsync("key", "2")).Revision;
        await client.Kv.CompactAsync(last);
        var compacted = (
            await Awaiting(async () =>
                {
                    await foreach (
                        var batch in client.Watch.WatchAsync(
                            "key",
                            new WatchOptions { From = new Revision(1) },
                            Limits.Patient()
                        )
                    )
                        batch.IsProgress.Should().BeTrue();
                })
                .Should()
                .ThrowExactlyAsync<CompactedException>()
        ).Which;
        compacted.CompactRevision.Should().Be(last);
    }

    /// <summary>
    /// The server is killed and started again between writes; the one reader sees each revision once, in order.
    /// </summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task Watch_OverKilledAndRestartedServers_HasNoGapAndNoDuplicate(string which)
    {
        var server = own[which];
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [server.Endpoint], CallTimeout = Timeouts.Usual }
        );
        await using var watch = await client.Watch.StartAsync(KeyRange.All, cancellationToken: Limits.Patient());
        var written = new List<Revision>();
        var seen = new List<Revision>();
        for (var round = 0; round < 2; round++)
        {
            written.Add((await client.Kv.PutAsync("key", "before the kill")).Revision);
            // Only KvStore is also stopped gracefully, because etcd would wait seconds for its open streams.
            if (which == Members.Ours && round == 0)
                await server.TerminateAsync();
            else
                await server.KillAsync();
            server.Start();
            // A read is retried until the server is back. A write on the broken connection would fail instead.
            await client.Kv.GetAsync("key", cancellationToken: Limits.Patient());
            written.Add((await client.Kv.PutAsync("key", "after the kill")).Revision);
        }

        while (seen.Count < written.Count)
            seen.AddRange((await watch.ReadAsync(Limits.Patient())).Events.Select(change => change.Entry.ModRevision));
        seen.Should().Equal(written);
    }
}
