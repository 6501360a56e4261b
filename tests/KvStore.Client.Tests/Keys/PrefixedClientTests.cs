using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>A client with a prefix can neither read nor change keys outside that prefix.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class PrefixedClientTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task EveryRangeForm_EndsWithThePrefix(string which)
    {
        using var scratch = new Scratch(members, which);
        var tenant = scratch.Client.WithPrefix("tenant/");
        // "tenant0" is the first key after all keys that begin with "tenant/".
        await scratch.Client.Kv.PutAsync("tenant0", "neighbour");
        await scratch.Client.Kv.PutAsync("a", "neighbour");
        await tenant.Kv.PutAsync("x", "1");
        await tenant.Kv.PutAsync("y", "2");
        foreach (
            var range in new[] { KeyRange.All, KeyRange.From("x"), KeyRange.Between("x", "z"), KeyRange.Prefix("") }
        )
            (await tenant.Kv.GetRangeAsync(range))
                .Entries.Select(entry => entry.Key.ToString())
                .Should()
                .Equal("x", "y");

        (await tenant.Kv.DeleteAsync(KeyRange.All)).Deleted.Should().Be(2);
        (await scratch.Client.Kv.GetRangeAsync(KeyRange.All))
            .Entries.Select(entry => entry.Key.ToString())
            .Should()
            .Equal("a", "tenant0");
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task TransactionsWatchesAndLeases_SpeakOfTheSameKeys(string which)
    {
        using var scratch = new Scratch(members, which);
        var client = scratch.Client;
        await using var watch = await client.Watch.StartAsync(
            KeyRange.All,
            new WatchOptions { WithPrevious = true },
            Limits.Patient()
        );
        await using var session = await Session.OpenAsync(client, TimeSpan.FromSeconds(30));
        var outcome = await client
            .Kv.Transaction()
            .If(Condition.Missing("k"))
            .Then(Operation.Put("k", "v", new PutOptions { Lease = session.Lease }), Operation.Get("k"))
            .CommitAsync();
        outcome.Results[1].Entry!.Key.ToString().Should().Be("k");
        (await watch.ReadAsync(Limits.Patient())).Events.Should().ContainSingle().Which.Key.ToString().Should().Be("k");
        var lease = await client.Lease.TimeToLiveAsync(
            new LeaseTimeToLiveRequest { ID = session.Lease.Value, Keys = true }
        );
        lease.Keys.Should().ContainSingle().Which.ToStringUtf8().Should().Be("k");
        (await scratch.Whole.Kv.GetAsync(scratch.Prefix + "k"))!.Value.ToString().Should().Be("v");

        await client.Kv.DeleteAsync("k");
        var deleted = (await watch.ReadAsync(Limits.Patient())).Events.Should().ContainSingle().Which;
        (deleted.Kind, deleted.Key.ToString(), deleted.Previous!.Key.ToString())
            .Should()
            .Be((WatchEventKind.Delete, "k", "k"));
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task LocksOfBothKinds_StandInTheSameLine(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var held = await scratch.Client.LockAsync("door", TimeSpan.FromSeconds(30), Limits.Patient());
        held.Key.ToString().Should().StartWith("door/");
        (await scratch.Whole.Kv.GetAsync(scratch.Prefix + held.Key)).Should().NotBeNull();
        var lease = await scratch.Client.Lease.GrantAsync(TimeSpan.FromSeconds(30));
        var byMember = scratch.Client.Lock.LockAsync(
            new Protocol.Lock.LockRequest
            {
                Name = Google.Protobuf.ByteString.CopyFromUtf8("door"),
                Lease = lease.Value,
            }
        );
        await Until.TrueAsync(async () => await scratch.Client.Kv.CountAsync(KeyRange.Prefix("door/")) == 2);
        byMember.IsCompleted.Should().BeFalse();
        await held.DisposeAsync();
        var answer = await byMember.WaitAsync(Timeouts.Usual);
        answer.Key.ToStringUtf8().Should().Be($"door/{lease.Value:x}");
        await scratch.Client.Lock.UnlockAsync(new Protocol.Lock.UnlockRequest { Key = answer.Key });
        (await scratch.Client.Kv.CountAsync(KeyRange.Prefix("door/"))).Should().Be(0);
    }
}
