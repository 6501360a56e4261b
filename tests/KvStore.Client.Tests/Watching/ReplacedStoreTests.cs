using System.Collections.Concurrent;
using KvStore.Client.Extensions;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Tests;

/// <summary>Tests watches on a store that comes back with a lower revision, as after a restore.</summary>
[Trait("Tier", "e2e")]
public sealed class ReplacedStoreTests
{
    [Theory]
    [InlineData(Members.Ours)]
    [InlineData(Members.Etcd)]
    public async Task EmptiedStore_EndsWatches_AndConfigurationIsLoadedAgain(string which)
    {
        using var folder = new TestFolder();
        using var member = Members.Make(which, folder.Combine("data"), "--unsafe-no-fsync");
        member.Start();
        await member.UntilReadyAsync();
        using var log = new KeptLog();
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                CallTimeout = Timeouts.Usual,
                LoggerFactory = log,
            }
        );
        for (var i = 0; i < 5; i++)
            await client.Kv.PutAsync("app/Old", "old");
        var failures = new ConcurrentQueue<Exception>();
        var options = new KvStoreConfigurationOptions
        {
            Client = client.Options,
            Prefix = "app/",
            OnFailure = failures.Enqueue,
        };
        using var root = (ConfigurationRoot)new ConfigurationBuilder().AddKvStore(options).Build();
        await using var watch = await client.Watch.StartAsync("quiet");
        await using var session = await Session.OpenAsync(client, TimeSpan.FromHours(1));
        var outdated = new WatchOptions { From = (await client.Kv.GetRangeAsync("app/")).Revision.Next };

        await member.KillAsync();
        Directory.Delete(folder.Combine("data"), recursive: true);
        member.Start();

        var ended = (
            await Awaiting(() => watch.ReadAsync(Limits.Patient()).AsTask())
                .Should()
                .ThrowExactlyAsync<CompactedException>()
        ).Which;
        (ended.IsStoreReplaced, ended.Message)
            .Should()
            .Be((true, "kvstore: the store was restored or emptied: its revision went back from 6 to 1"));
        await log.UntilAsync($"Warning: Ending the watches: {ended.Message}");
        (await session.Ended.WaitAsync(Timeouts.Usual)).Should().Be(SessionEnd.LeaseGone);
        await Awaiting(() => client.Watch.WatchAsync("late", outdated, Limits.Patient()).FirstAsync().AsTask())
            .Should()
            .ThrowExactlyAsync<CompactedException>();
        await watch.DisposeAsync();
        await Until.TrueAsync(() => root["Old"] is null);
        failures.OfType<CompactedException>().Should().ContainSingle().Which.IsStoreReplaced.Should().BeTrue();
        await client.Kv.PutAsync("app/New", "new");
        await Until.TrueAsync(() => root["New"] == "new");
    }

    [Fact]
    public async Task Cancellation_ByAProxy_IsLogged()
    {
        await using var member = await ScriptedMember.StartAsync(service =>
            service.Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
            {
                await requests.MoveNext(call.CancellationToken);
                await responses.WriteAsync(
                    new WatchResponse
                    {
                        Header = new ResponseHeader { Revision = 9 },
                        Created = true,
                    }
                );
                await responses.WriteAsync(
                    Protocol.ReplacedStore.Cancellation(new ResponseHeader { Revision = 3 }, seen: 9)
                );
                await requests.MoveNext(call.CancellationToken);
            })
        );
        using var log = new KeptLog();
        using var client = new KvClient(new KvClientOptions { Endpoints = [member.Endpoint], LoggerFactory = log });
        await Awaiting(() => client.Watch.WatchAsync("key", null, Limits.Patient()).FirstAsync().AsTask())
            .Should()
            .ThrowExactlyAsync<CompactedException>();
        await log.UntilAsync(
            "Warning: Ending the watches: kvstore: the store was restored or emptied: its revision went back from 9 to 3"
        );
    }

    /// <summary>
    /// The client reads at revision 9, and then the fake member confirms a watch at revision 3. A second read returns
    /// <c>current</c>: 9 means that the member merely lags, and 3 that the store was replaced.
    /// </summary>
    [Theory]
    [InlineData(9, false)]
    [InlineData(3, true)]
    public async Task Watch_AfterARead_IsEndedOnlyIfTheStoreAndNotJustTheMemberIsBehind(long current, bool isReplaced)
    {
        var reads = 0;
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Range, (_, _) =>
                {
                    var revision = ++reads == 1 ? 9 : current;
                    if (reads > 1 && !isReplaced)
                        asked.TrySetResult();
                    return new RangeResponse { Header = new ResponseHeader { Revision = revision } };
                })
                .Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
                {
                    await requests.MoveNext(call.CancellationToken);
                    await responses.WriteAsync(
                        new WatchResponse
                        {
                            Header = new ResponseHeader { Revision = 3 },
                            Created = true,
                        }
                    );
                    await asked.Task.WaitAsync(call.CancellationToken);
                    await responses.WriteAsync(
                        new WatchResponse
                        {
                            Header = new ResponseHeader { Revision = 10 },
                            Events = { new Protocol.Mvcc.Event { Kv = new() { ModRevision = 10 } } },
                        }
                    );
                    await requests.MoveNext(call.CancellationToken);
                })
        );
        using var client = new KvClient(member.Endpoint);
        var read = await client.Kv.GetRangeAsync("key");

        var first = client
            .Watch.WatchAsync("key", new WatchOptions { From = read.Revision.Next }, Limits.Patient())
            .FirstAsync()
            .AsTask();

        if (isReplaced)
            await Awaiting(() => first).Should().ThrowExactlyAsync<CompactedException>();
        else
            (await first).Revision.Should().Be(new Revision(10));
    }
}
