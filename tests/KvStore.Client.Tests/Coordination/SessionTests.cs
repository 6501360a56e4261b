using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Leases kept alive, and what their owners hear when they are not.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class SessionTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    /// <summary>
    /// Method: a lease of four seconds is renewed at each third (one of two, the servers' least, would leave a busy
    /// machine little more than one to be late); what was put with it is there for longer than that, which is counted
    /// in renewals and not in time.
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

        // A lease that nobody renews goes first, although it was granted later and has no less time.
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
        // Asked for the lease after a third of its time, the server has the other two to say that it is gone.
        await using var session = await Session.OpenAsync(scratch.Client, TimeSpan.FromSeconds(12));
        await scratch.Client.Lease.RevokeAsync(session.Lease);
        (await session.Ended.WaitAsync(Limits.Patience)).Should().Be(SessionEnd.LeaseGone);
        session.Lost.IsCancellationRequested.Should().BeTrue();
    }

    [Fact]
    public async Task Session_WhoseClientIsDisposedFirst_EndsAllTheSame()
    {
        var client = members.Connect(Members.Ours);
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(600));
        client.Dispose();
        (await session.Ended.WaitAsync(Limits.Patience)).Should().Be(SessionEnd.NotRenewed);
    }

    [Fact]
    public async Task Session_DisposedByACallbackOfItsLoss_Ends()
    {
        var client = members.Connect(Members.Ours);
        var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(600));
        var disposed = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        session.Lost.Register(() =>
            disposed.SetResult(Task.Run(async () => await session.DisposeAsync()).Wait(Limits.Patience))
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
