using Google.Protobuf;
using KvStore.Protocol.Election;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests elections on KvStore and etcd, also against candidates that use the server's Election service.
/// </summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class ElectionTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Leadership_GoesFromOneToTheNext_AndIsObserved(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        await using var observed = client
            .ObserveLeaderAsync("post", Limits.Patient())
            .GetAsyncEnumerator(CancellationToken.None);
        async Task<string?> NextAsync() =>
            await observed.MoveNextAsync()
                ? observed.Current?.Value.ToString()
                : throw new InvalidOperationException("observing ended");
        (await NextAsync()).Should().BeNull();

        await using var one = await Session.OpenAsync(client, TimeSpan.FromSeconds(60));
        await using var two = await Session.OpenAsync(client, TimeSpan.FromSeconds(60));
        var first = await one.CampaignAsync("post", "one", Limits.Patient());
        (await NextAsync()).Should().Be("one");
        var campaigning = two.CampaignAsync("post", "two", Limits.Patient());
        await Until.TrueAsync(async () => await client.Kv.CountAsync(KeyRange.Prefix("post/")) == 2);
        await first.ProclaimAsync("one, again", Limits.Patient());
        (await NextAsync()).Should().Be("one, again");
        (await client.LeaderAsync("post"))!.Key.Should().Be(first.Key);
        campaigning.IsCompleted.Should().BeFalse();

        await first.DisposeAsync();
        await using var second = await campaigning.WaitAsync(Timeouts.Usual);
        (await NextAsync()).Should().Be("two");
        second.Fence.Should().BeGreaterThan(first.Fence);
        await Awaiting(() => first.ProclaimAsync("too late", Limits.Patient()))
            .Should()
            .ThrowExactlyAsync<PlaceLostException>();
    }

    /// <summary>
    /// The client and the server's Election service put their candidates into the same queue of keys. On etcd, that
    /// service runs the code of etcd's Go client.
    /// </summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task Candidates_OfBothKinds_WaitForEachOther(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        var lease = await client.Lease.GrantAsync(TimeSpan.FromSeconds(60));
        var request = new CampaignRequest
        {
            Name = ByteString.CopyFromUtf8("post"),
            Value = ByteString.CopyFromUtf8("member's"),
            Lease = lease.Value,
        };
        var byMember = await client.Election.CampaignAsync(request, Limits.Patient());
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(60));
        var campaigning = session.CampaignAsync("post", "ours", Limits.Patient());
        await Until.TrueAsync(async () => await client.Kv.CountAsync(KeyRange.Prefix("post/")) == 2);
        (await client.LeaderAsync("post"))!.Value.ToString().Should().Be("member's");
        campaigning.IsCompleted.Should().BeFalse();

        await client.Election.ResignAsync(new ResignRequest { Leader = byMember.Leader });
        await using var ours = await campaigning.WaitAsync(Timeouts.Usual);
        var leader = await client.Election.LeaderAsync(new LeaderRequest { Name = ByteString.CopyFromUtf8("post") });
        (leader.Kv.Key.ToStringUtf8(), leader.Kv.Value.ToStringUtf8()).Should().Be((ours.Key.ToString(), "ours"));
        ours.Key.ToString().Should().Be($"post/{session.Lease.Value:x}");
    }
}
