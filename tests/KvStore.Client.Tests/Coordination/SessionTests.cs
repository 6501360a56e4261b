using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests how sessions keep their leases alive, and how they report a lost lease.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class SessionTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    /// <summary>
    /// The TTL is long enough for a busy machine to renew in time. Instead of sleeping, the test waits for a second
    /// lease with the same TTL to expire.
    /// </summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task Session_LongerThanItsTime_KeepsItsKeys_AndGivesThemUpWhenClosed(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var watch = await scratch.Client.Watch.StartAsync("owned", cancellationToken: Limits.Patient());
        await using var other = await Session.OpenAsync(scratch.Client, TimeSpan.FromSeconds(60));
        var session = await Session.OpenAsync(scratch.Client, TimeSpan.FromSeconds(9));
        await scratch.Client.Kv.PutAsync("owned", "1", new PutOptions { Lease = session.Lease });
        (await watch.ReadAsync(Limits.Patient()))
            .Events.Should()
            .ContainSingle()
            .Which.Kind.Should()
            .Be(WatchEventKind.Put);

        // This lease is granted later, with the same TTL, and never renewed. Once it expires, the session has outlived
        // its own TTL.
        var unkept = await scratch.Client.Lease.GrantAsync(session.TimeToLive);
        await Until.TrueAsync(async () => await scratch.Client.Lease.TimeToLiveAsync(unkept) is null);
        (await scratch.Client.Lease.TimeToLiveAsync(session.Lease)).Should().NotBeNull();
        session.Lost.IsCancellationRequested.Should().BeFalse();

        await session.DisposeAsync();
        (await session.Ended).Should().Be(SessionEnd.Closed);
        session.Lost.IsCancellationRequested.Should().BeTrue();
        (await watch.ReadAsync(Limits.Patient()))
            .Events.Should()
            .ContainSingle()
            .Which.Kind.Should()
            .Be(WatchEventKind.Delete);
        (await scratch.Client.Lease.TimeToLiveAsync(session.Lease)).Should().BeNull();
        other.Lost.IsCancellationRequested.Should().BeFalse();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Session_WhoseLeaseIsRevoked_SaysSo(string which)
    {
        using var scratch = new Scratch(members, which);
        // The session renews after four seconds, which leaves the server eight seconds to report the lease as gone.
        await using var session = await Session.OpenAsync(scratch.Client, TimeSpan.FromSeconds(12));
        await scratch.Client.Lease.RevokeAsync(session.Lease);
        (await session.Ended.WaitAsync(Timeouts.Usual)).Should().Be(SessionEnd.LeaseGone);
        session.Lost.IsCancellationRequested.Should().BeTrue();
    }

    [Fact]
    public async Task Session_WhoseClientIsDisposedFirst_EndsAllTheSame()
    {
        var client = members.Connect(Members.Ours);
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(600));
        client.Dispose();
        (await session.Ended.WaitAsync(Timeouts.Usual)).Should().Be(SessionEnd.NotRenewed);
    }

    [Fact]
    public async Task Session_DisposedByACallbackOfItsLoss_Ends()
    {
        var client = members.Connect(Members.Ours);
        var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(600));
        var disposed = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        session.Lost.Register(() =>
            disposed.SetResult(Task.Run(async () => await session.DisposeAsync()).Wait(Timeouts.Usual))
        );
        client.Dispose();
        (await disposed.Task).Should().BeTrue();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Orphan_LivesOutItsTime(string which)
    {
        using var scratch = new Scratch(members, which);
        var session = await Session.OpenAsync(scratch.Client, TimeSpan.FromSeconds(60));
        await session.OrphanAsync();
        (await session.Ended).Should().Be(SessionEnd.Closed);
        (await scratch.Client.Lease.TimeToLiveAsync(session.Lease) > TimeSpan.Zero).Should().BeTrue();
        await scratch.Client.Lease.RevokeAsync(session.Lease);
        (await scratch.Client.Lease.TimeToLiveAsync(session.Lease)).Should().BeNull();
        session.Lease.Should().NotBe(LeaseId.None);
    }
}
