using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests long-running commands, such as `lock` and `watch`, whose connection stops carrying data without being closed.
/// Keep-alive pings are off, and the member answers new connections.
/// </summary>
[Trait("Tier", "e2e")]
public sealed class SilentMemberTests(OneMember member)
{
    private static readonly TimeSpan _limit = TimeSpan.FromMinutes(1);

    [Fact]
    public async Task LockAndElect_KeepTheirPlaces_AndWatchGoesOn()
    {
        var name = Guid.NewGuid().ToString("N");
        using var client = new KvClient(new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = _limit });
        await using var link = new FaultyLink(member.Server.ClientPort);
        ChildProcess Start(params string[] words) =>
            Kvctl.Plain.Start(["--endpoints", link.Endpoint, "--keepalive-time=0", .. words]);
        await using var session = await client.OpenSessionAsync(TimeSpan.FromHours(1));
        var held = await session.LockAsync(name + "/lock");
        var leadership = await session.CampaignAsync(name + "/election", "first");
        var from = await client.Kv.PutAsync(name, "before");
        using ChildProcess locking = Start("lock", "--ttl=600", name + "/lock"),
            electing = Start("elect", name + "/election", "second");
        using var watching = Start("watch", name, $"--rev={from.Revision.Value}");
        var places = await client
            .Watch.WatchAsync(KeyRange.Prefix(name + "/"), new WatchOptions { From = from.Revision.Next })
            .SelectMany(static batch => batch.Events)
            .Take(2)
            .Select(static change => change.Key.ToString())
            .Order()
            .ToListAsync()
            .AsTask()
            .WaitAsync(_limit);
        await watching.UntilPrintedAsync("before");

        link.FreezeOpenConnections();
        await held.DisposeAsync();
        await leadership.DisposeAsync();
        await client.Kv.PutAsync(name, "after");

        await electing.UntilPrintedAsync(places[0]);
        await locking.UntilPrintedAsync(places[1]);
        await watching.UntilPrintedAsync("after");
    }
}
