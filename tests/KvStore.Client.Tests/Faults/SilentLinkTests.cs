using KvStore.Grpc;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Injects one fault at a time between a member and a client that has neither pings nor a call timeout.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class SilentLinkTests(Members members)
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    public static TheoryData<string> Both => Members.Both;

    [Fact]
    public async Task Write_WhosePingIsNotAnswered_HasAnUnknownOutcome()
    {
        using var scratch = new Scratch(members, Members.Ours);
        await using var link = new FaultyLink(members[Members.Ours].ClientPort);
        var second = TimeSpan.FromSeconds(1);
        using var client = new KvClient(
            Options(link) with
            {
                SilenceTimeout = null,
                KeepAliveTime = second,
                KeepAliveTimeout = second,
            }
        );
        await client.Kv.GetAsync("key");
        link.Set(LinkFault.DropsAnswers);

        var failed = await Awaiting(() => client.Kv.PutAsync(scratch.Prefix + "key", "1", null, Limits.Patient()))
            .Should()
            .ThrowExactlyAsync<GrpcException>();

        (failed.Which.Code, failed.Which.NeverSent).Should().Be((StatusCode.Unavailable, false));
        await Until.TrueAsync(async () => await scratch.Client.Kv.GetAsync("key") is not null);
    }

    /// <summary>
    /// The client's open connection stops carrying data without being closed. New connections still work.
    /// </summary>
    [Theory]
    [InlineData("read")]
    [InlineData("log-in")]
    [InlineData("snapshot")]
    [InlineData("renewal")]
    [InlineData("session")]
    public async Task Call_OnASilentConnection_GoesOnOverANewOne(string call)
    {
        await using var link = new FaultyLink(members[Members.Ours].ClientPort);
        using var client = new KvClient(
            Options(link) with
            {
                User = call == "log-in" ? "ada" : null,
                Password = "secret",
            }
        );
        using var direct = members.Connect(Members.Ours);
        var lease = await direct.Lease.GrantAsync(_hour);
        // Opens the connection with a raw stream that needs no token. An ordinary call would already log in, but the
        // login must happen only after the connection is frozen.
        using var opening = client.Sender.Duplex<WatchRequest, WatchResponse>(
            GrpcPaths.Watch,
            WatchResponse.Parser,
            null,
            false,
            default
        );
        await opening.WriteAsync(new WatchRequest { CreateRequest = new() });
        await opening.MoveNextAsync();
        link.FreezeOpenConnections();
        var calling = call switch
        {
            "snapshot" => client.Maintenance.SnapshotAsync().FirstAsync().AsTask(),
            "renewal" => client.Lease.KeepAliveAsync(lease.Value).FirstAsync().AsTask(),
            "session" => client.OpenSessionAsync(_hour),
            _ => (Task)client.Kv.GetAsync("key"),
        };

        await calling.WaitAsync(Timeouts.Usual);

        link.Connections.Should().BeGreaterThan(1);
    }

    /// <summary>
    /// With no other member to try, closing the connection would only make the write's outcome unknown.
    /// </summary>
    [Fact]
    public async Task Write_AtTheOnlyMemberWhileItIsFrozen_WaitsForItsAnswer()
    {
        await using var link = new FaultyLink(members[Members.Ours].ClientPort);
        using var client = new KvClient(
            Options(link) with
            {
                SilenceTimeout = TimeSpan.FromSeconds(3),
                ConnectTimeout = TimeSpan.FromSeconds(1),
            }
        );
        await client.Kv.GetAsync("key");
        var before = link.Connections;
        link.Set(LinkFault.Freezes);
        var writing = client.Kv.PutAsync($"test-{Guid.NewGuid():N}", "1");
        await Until.TrueAsync(() => link.Connections >= before + 2);
        link.Set(LinkFault.None);
        await Awaiting(() => writing.WaitAsync(Timeouts.Usual)).Should().NotThrowAsync();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Release_InAnOutage_IsFinishedAfterIt(string which)
    {
        using var scratch = new Scratch(members, which);
        using var log = new KeptLog();
        await using var link = new FaultyLink(members[which].ClientPort);
        using var whole = new KvClient(
            Options(link) with
            {
                LoggerFactory = log,
                CallTimeout = TimeSpan.FromSeconds(4),
            }
        );
        var client = whole.WithPrefix(scratch.Prefix);
        await using var session = await client.OpenSessionAsync(_hour);
        IAsyncDisposable[] held =
        [
            await session.LockAsync("shared"),
            await session.CampaignAsync("election", "me"),
            await client.LockAsync("own", _hour),
        ];

        link.Set(LinkFault.Resets);
        await Task.WhenAll(held.Select(static each => each.DisposeAsync().AsTask())).WaitAsync(Timeouts.Usual);
        log.Lines.Count(static line => line.Contains("is not released yet", StringComparison.Ordinal)).Should().Be(3);
        link.Set(LinkFault.None);

        await Until.TrueAsync(async () => await scratch.Client.Kv.CountAsync(KeyRange.All) == 0);
        session.Lost.IsCancellationRequested.Should().BeFalse();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Entry_AppliedAfterItsLockWasReleased_IsDeleted(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var link = new FaultyLink(members[which].ClientPort);
        using var whole = new KvClient(Options(link));
        await using var session = await whole.WithPrefix(scratch.Prefix).OpenSessionAsync(_hour);
        await using var changes = await scratch.Client.Watch.StartAsync(KeyRange.All);
        var held = await WithLateFirstAttemptAsync(link, () => session.LockAsync("door"));
        await held.DisposeAsync();

        link.Set(LinkFault.None);

        var kinds = changes
            .ReadAllAsync(Limits.Patient())
            .SelectMany(static batch => batch.Events)
            .Select(static change => change.Kind);
        (await kinds.Take(4).ToListAsync())
            .Should()
            .Equal(WatchEventKind.Put, WatchEventKind.Delete, WatchEventKind.Put, WatchEventKind.Delete);
    }

    [Fact]
    public async Task ReleaseAndProclamation_AppliedLate_DoNotTouchTheNextOnes()
    {
        using var scratch = new Scratch(members, Members.Ours);
        await using var link = new FaultyLink(members[Members.Ours].ClientPort);
        using var whole = new KvClient(Options(link));
        await using var session = await whole.WithPrefix(scratch.Prefix).OpenSessionAsync(_hour);
        var first = await session.LockAsync("door");
        var leadership = await session.CampaignAsync("election", "0");
        await WithLateFirstAttemptAsync(link, async () =>
        {
            await Task.WhenAll(first.DisposeAsync().AsTask(), leadership.ProclaimAsync("1"));
            return true;
        });
        await using var second = await session.LockAsync("door");
        await leadership.ProclaimAsync("2");

        link.Set(LinkFault.None);
        await Until.TrueAsync(() => link.Held == 0);

        (await scratch.Client.Kv.Transaction().If(second.IsHeld).Then(Operation.Put("fenced", "")).CommitAsync())
            .Succeeded.Should()
            .BeTrue();
        (await scratch.Client.LeaderAsync("election"))!.Value.ToString().Should().Be("2");
    }

    /// <summary>
    /// Runs a call whose first attempt is held in the faulty network link until the test ends the fault. The retry uses
    /// a new connection.
    /// </summary>
    private static async Task<T> WithLateFirstAttemptAsync<T>(FaultyLink link, Func<Task<T>> call)
    {
        link.FreezeOpenConnections();
        return await call().WaitAsync(Timeouts.Usual);
    }

    private static KvClientOptions Options(FaultyLink link) =>
        new()
        {
            Endpoints = [link.Endpoint],
            KeepAliveTime = null,
            CallTimeout = null,
            SilenceTimeout = TimeSpan.FromMilliseconds(600),
        };
}
