using System.Collections.Concurrent;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>The watches of one client share streams, and must not disturb each other.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class SharedStreamTests(Members members)
{
    /// <summary>
    /// The number of watches that a test opens. It exceeds the client's number of streams, so that watches share
    /// streams.
    /// </summary>
    private const int Neighbours = 12;

    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [InlineData(Members.Ours, 50_000)]
    [InlineData(Members.Etcd, 5_000)]
    public async Task ManyWatches_AtAMemberWithFewStreams_AllWork_BesideOtherCalls(string which, int count)
    {
        using var folder = new TestFolder();
        using var member = Members.Make(
            which,
            folder.Combine("data"),
            "--max-concurrent-streams=100",
            "--unsafe-no-fsync"
        );
        member.Start();
        await member.UntilReadyAsync();
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [member.Endpoint], CallTimeout = Timeouts.Usual }
        );
        var watches = await StartAsync(client, count, "key");

        await using var session = await client.OpenSessionAsync(TimeSpan.FromMinutes(1));
        (await client.Lease.KeepAliveOnceAsync(session.Lease.Value)).TTL.Should().Be(60);
        var put = await client.Kv.PutAsync("key", "1");

        var batches = await Task.WhenAll(watches.Select(static watch => watch.ReadAsync().AsTask()))
            .WaitAsync(Timeouts.Usual);
        batches.Count(batch => batch.Revision == put.Revision).Should().Be(count);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task SlowReader_HoldsUpNobody_HoldsLittleMemory_AndMissesNothing(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var slow = await scratch.Client.Watch.StartAsync("large");
        var others = await StartAsync(scratch.Client, Neighbours, "small");
        var written = new List<Revision>();
        for (var i = 0; i < 12; i++)
            written.Add((await scratch.Client.Kv.PutAsync("large", new byte[1_000_000])).Revision);
        var last = await scratch.Client.Kv.PutAsync("small", "1");

        foreach (var other in others)
            (await other.ReadAsync(Limits.Patient())).Revision.Should().Be(last.Revision);
        scratch.Whole.Sender.Watches.WaitingBytes.Should().BeLessThan(8_000_000);
        var events = slow.ReadAllAsync(Limits.Patient()).SelectMany(static batch => batch.Events);
        (await events.Take(written.Count).Select(static change => change.Entry.ModRevision).ToListAsync())
            .Should()
            .Equal(written);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Progress_BesideWatchesFromTheFuture_ComesToTheOneThatAsked(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var asking = await scratch.Client.Watch.StartAsync("key");
        await StartAsync(
            scratch.Client,
            Neighbours,
            "key",
            new WatchOptions { From = new Revision(long.MaxValue / 2) }
        );
        var others = await StartAsync(scratch.Client, Neighbours, "key");
        var before = await scratch.Client.Kv.PutAsync("other", "1");

        await asking.RequestProgressAsync();

        var progress = await asking.ReadAsync(Limits.Patient());
        (progress.IsProgress, progress.Revision >= before.Revision).Should().Be((true, true));
        await scratch.Client.Kv.PutAsync("key", "1");
        foreach (var other in others)
            (await other.ReadAsync(Limits.Patient())).IsProgress.Should().BeFalse();
    }

    [Fact]
    public async Task MessageThatIsTooLarge_EndsOnlyItsOwnWatch()
    {
        using var scratch = new Scratch(members, Members.Ours);
        using var whole = new KvClient(scratch.Whole.Options with { ReceiveBytesMax = 1000, SendBytesMax = 1000 });
        var client = whole.WithPrefix(scratch.Prefix);
        var others = await StartAsync(client, Neighbours, "small");
        await using var large = await client.Watch.StartAsync("large");

        await scratch.Client.Kv.PutAsync("large", new byte[2000]);

        foreach (
            var failing in new Task[]
            {
                large.ReadAsync(Limits.Patient()).AsTask(),
                client.Watch.StartAsync(new string('k', 2000), null, Limits.Patient()),
            }
        )
            (await Awaiting(() => failing).Should().ThrowExactlyAsync<GrpcException>())
                .Which.Code.Should()
                .Be(StatusCode.ResourceExhausted);
        var put = await scratch.Client.Kv.PutAsync("small", "1");
        foreach (var other in others)
            (await other.ReadAsync(Limits.Patient())).Revision.Should().Be(put.Revision);
    }

    [Fact]
    public async Task NewWatches_AfterTheTokenHasExpired_GetANewOne_AndOldWatchesGoOn()
    {
        await using var server = await TestServer.KvStoreTestServer.StartAsync();
        using (var setUp = new KvClient(server.Endpoint))
            await Users.EnableAsync(setUp);
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [server.Endpoint],
                User = "user",
                Password = "secret",
            }
        );
        var old = await StartAsync(client, Neighbours, "own/key");
        await server.AdvanceAsync(TimeSpan.FromHours(1));

        var fresh = await StartAsync(client, Neighbours, "own/key");
        (await Awaiting(() => client.Watch.StartAsync("foreign")).Should().ThrowAsync<GrpcException>())
            .Which.Code.Should()
            .Be(StatusCode.PermissionDenied);

        var put = await client.Kv.PutAsync("own/key", "1");
        foreach (var watch in old.Concat(fresh))
            (await watch.ReadAsync(Limits.Patient())).Revision.Should().Be(put.Revision);
    }

    /// <summary>
    /// The auth token expires after each round of new watches, so the client opens new streams and moves the old
    /// watches to them. The fake member confirms watches at revision 5, reports progress up to 50, and sends an event
    /// only to watches that resume from there. So a watch must request progress before it moves, as it must to survive
    /// a compaction.
    /// </summary>
    [Fact]
    public async Task LastingWatches_OfManyTokens_MoveToFewStreams()
    {
        var tokens = 0;
        var valid = 1;
        var streams = 0;
        var starts = new ConcurrentBag<long>();
        await using var member = await ScriptedMember.StartAsync(service =>
            service
                .Unary(ScriptedMember.Authenticate, (_, _) =>
                    new AuthenticateResponse { Token = $"{valid}-{Interlocked.Increment(ref tokens)}" }
                )
                .Unary(ScriptedMember.Range, (_, _) => new RangeResponse { Header = new() { Revision = 51 } })
                .Duplex(ScriptedMember.Watch, async (requests, responses, call) =>
                {
                    Interlocked.Increment(ref streams);
                    try
                    {
                        while (await requests.MoveNext(call.CancellationToken))
                        {
                            var isValid = call
                                .RequestHeaders.GetValue("token")!
                                .StartsWith($"{valid}-", StringComparison.Ordinal);
                            foreach (var answer in AnswersTo(requests.Current, isValid))
                                await responses.WriteAsync(answer);
                        }
                    }
                    finally
                    {
                        Interlocked.Decrement(ref streams);
                    }
                })
        );
        using var client = new KvClient(
            new KvClientOptions
            {
                Endpoints = [member.Endpoint],
                User = "user",
                Password = "secret",
            }
        );
        var oldest = await client.Watch.StartAsync("key", null, Limits.Patient());

        for (; valid < 12; valid++)
            await StartAsync(client, Neighbours, "key");

        await Until.TrueAsync(() => Volatile.Read(ref streams) <= 12);
        (await oldest.ReadAsync(Limits.Patient())).Events.Should().ContainSingle();
        starts.Should().NotContain(6);

        IEnumerable<WatchResponse> AnswersTo(WatchRequest request, bool isValid)
        {
            if (request.ProgressRequest is not null)
                return
                [
                    new()
                    {
                        Header = new() { Revision = 50 },
                        WatchId = -1,
                    },
                ];
            if (request.CreateRequest is not { } create)
                return [];
            if (!isValid)
                return
                [
                    new()
                    {
                        Header = new(),
                        WatchId = -1,
                        Created = true,
                        Canceled = true,
                        CancelReason = "etcdserver: invalid auth token",
                    },
                ];
            starts.Add(create.StartRevision);
            var confirmation = new WatchResponse
            {
                Header = new() { Revision = 5 },
                WatchId = create.WatchId,
                Created = true,
            };
            var change = new Protocol.Mvcc.Event { Kv = new() { ModRevision = 51 } };
            return create.StartRevision == 51
                ?
                [
                    confirmation,
                    new()
                    {
                        Header = new() { Revision = 51 },
                        WatchId = create.WatchId,
                        Events = { change },
                    },
                ]
                : [confirmation];
        }
    }

    /// <summary>Starts watches that need no disposal, because disposing the client ends them.</summary>
    private static Task<KeyWatch[]> StartAsync(KvClient client, int count, string key, WatchOptions? options = null) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(_ => client.Watch.StartAsync(key, options)))
            .WaitAsync(Timeouts.Usual);
}
