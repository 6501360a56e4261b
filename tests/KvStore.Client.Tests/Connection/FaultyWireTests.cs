using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests the client when a response is lost in transit, or a member stops responding.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class FaultyWireTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Write_WhoseAnswerIsLost_IsAnErrorAndWasDoneOnce(string which)
    {
        await using var wire = new FaultyWire(members[which].ClientPort);
        using var whole = new KvClient(
            new KvClientOptions { Endpoints = [wire.Endpoint], CallTimeout = Timeouts.Usual }
        );
        var client = whole.WithPrefix($"test-{Guid.NewGuid():N}/");
        var before = (await client.Kv.PutAsync("counted", "0")).Revision;
        for (var i = 1; i <= 5; i++)
        {
            wire.StealNext();
            var lost = (
                await Awaiting(() => client.Kv.PutAsync("counted", "again")).Should().ThrowExactlyAsync<GrpcException>()
            ).Which;
            (lost.Code, lost.NeverSent, wire.Stolen).Should().Be((StatusCode.Unavailable, false, i));
            lost.Message.Should().Be($"{lost.Status.Message} (at {client.Options.Endpoints[0]})");
            var entry = await client.Kv.GetAsync("counted");
            (entry!.Version, entry.ModRevision.Value).Should().Be((i + 1, before.Value + i));
        }
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Read_WhoseAnswerIsLost_IsAskedAgain(string which)
    {
        await using var wire = new FaultyWire(members[which].ClientPort);
        using var whole = new KvClient(
            new KvClientOptions { Endpoints = [wire.Endpoint], CallTimeout = Timeouts.Usual }
        );
        var client = whole.WithPrefix($"test-{Guid.NewGuid():N}/");
        await client.Kv.PutAsync("key", "value");
        wire.StealNext();
        (await client.Kv.GetAsync("key"))!.Value.ToString().Should().Be("value");
        wire.Stolen.Should().Be(1);
    }

    /// <summary>
    /// The write that joins a lock's queue is safe to retry, because the retry finds the session's existing key.
    /// </summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task Lock_WhoseAnswerIsLost_IsHeldOnce(string which)
    {
        await using var wire = new FaultyWire(members[which].ClientPort);
        using var whole = new KvClient(
            new KvClientOptions { Endpoints = [wire.Endpoint], CallTimeout = Timeouts.Usual }
        );
        var client = whole.WithPrefix($"test-{Guid.NewGuid():N}/");
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(60));
        wire.StealNext();
        await using var held = await session.LockAsync("door", Limits.Patient());
        wire.Stolen.Should().Be(1);
        var place = (await client.Kv.GetRangeAsync(KeyRange.Prefix("door/"))).Entries.Should().ContainSingle().Which;
        (place.Key, place.CreateRevision).Should().Be((held.Key, held.Fence));
        (await client.Kv.Transaction().If(held.IsHeld).CommitAsync()).Succeeded.Should().BeTrue();
    }

    /// <summary>Only a keep-alive ping can tell a dead connection from an idle connection.</summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task Watch_WhoseMemberFallsSilent_GoesOnOverAnotherConnection(string which)
    {
        await using var wire = new FaultyWire(members[which].ClientPort);
        using var whole = new KvClient(
            new KvClientOptions
            {
                Endpoints = [wire.Endpoint],
                CallTimeout = Timeouts.Usual,
                KeepAliveTime = TimeSpan.FromSeconds(1),
                KeepAliveTimeout = TimeSpan.FromSeconds(1),
            }
        );
        using var scratch = new Scratch(members, which);
        await using var watch = await whole
            .WithPrefix(scratch.Prefix)
            .Watch.StartAsync(KeyRange.All, cancellationToken: Limits.Patient());
        wire.FallSilent();
        var put = await scratch.Client.Kv.PutAsync("key", "value");
        (await watch.ReadAsync(Limits.Patient()))
            .Events.Should()
            .ContainSingle()
            .Which.Entry.ModRevision.Should()
            .Be(put.Revision);
    }
}
