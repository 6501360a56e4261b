using System.Globalization;
using KvStore.Grpc;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests <c>UpdateAsync</c> and puts with a TTL through a prefixed client, on KvStore and etcd.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class UpdateAndExpiryTests(Members members)
{
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Updates_AtTheSameTime_AreEachAppliedOnce(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        var written = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => kv.UpdateAsync("count", Increment)));

        written.Select(NumberOf).Should().BeEquivalentTo(Enumerable.Range(1, 20));
        foreach (var entry in written)
            (await kv.GetAsync("count", new ReadOptions { AtRevision = entry.ModRevision })).Should().Be(entry);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Update_OfAKeyWithATimeToLive_KeepsIt(string which)
    {
        using var scratch = new Scratch(members, which);
        await scratch.Client.PutAsync("count", "1", _hour);
        var written = await scratch.Client.Kv.UpdateAsync("count", Increment);

        (await scratch.Client.Kv.GetAsync("count")).Should().Be(written);
        (await scratch.Client.Lease.TimeToLiveAsync(written.Lease)).Should().BeCloseTo(_hour, TimeSpan.FromMinutes(10));
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Update_WhoseAnswerIsLost_Throws_AndIsAppliedOnce(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var wire = new FaultyWire(new Uri("http://" + members[which].Endpoint).Port);
        using var client = new KvClient(
            new KvClientOptions { Endpoints = [wire.Endpoint], CallTimeout = Timeouts.Usual }
        );
        var changes = 0;
        var update = client.Kv.UpdateAsync(scratch.Prefix + "count", current =>
        {
            if (++changes == 1)
                wire.StealNext();
            return Increment(current);
        });

        (await Awaiting(() => update).Should().ThrowAsync<GrpcException>())
            .Which.Code.Should()
            .Be(StatusCode.Unavailable);
        (changes, NumberOf(await scratch.Client.Kv.GetAsync("count"))).Should().Be((1, 1));
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Put_WithATimeToLive_Expires_UnlessTheKeyIsPutAgain(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        await client.PutAsync("again", "1", TimeSpan.FromSeconds(1));
        await client.PutAsync("again", "2", Timeout.InfiniteTimeSpan);
        await client.PutAsync("once", "1", TimeSpan.FromSeconds(1));

        await Until.TrueAsync(async () => await client.Kv.GetAsync("once") is null);
        (await client.Kv.GetAsync("again"))!.Lease.IsNone.Should().BeTrue();
    }

    private static int NumberOf(KvEntry? entry) =>
        int.Parse(entry?.Value.ToString() ?? "0", CultureInfo.InvariantCulture);

    private static KvBytes Increment(KvEntry? entry) => $"{NumberOf(entry) + 1}";
}
