using KvStore.Primitives;

namespace KvStore.Client.Tests;

/// <summary>Tests the transaction builder on KvStore and etcd.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class TransactionTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Transaction_DoesOneSideAtOneRevision(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        Task<TransactionOutcome> ClaimAsync(string owner) =>
            kv.Transaction()
                .If(Condition.Missing("owner"))
                .Then(Operation.Put("owner", owner), Operation.Put("since", "now"))
                .Else(Operation.Get("owner"), Operation.Delete("nothing"))
                .CommitAsync();

        var won = await ClaimAsync("first");
        won.Succeeded.Should().BeTrue();
        won.Results.Select(result => result.Put!.Revision).Should().Equal(won.Revision, won.Revision);
        (await kv.GetAsync("since"))!.CreateRevision.Should().Be(won.Revision);

        var lost = await ClaimAsync("second");
        lost.Succeeded.Should().BeFalse();
        lost.Results[0].Entry!.Value.ToString().Should().Be("first");
        lost.Results[1].Delete!.Deleted.Should().Be(0);
        (await kv.GetAsync("owner"))!.Version.Should().Be(1);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Conditions_CompareWhatTheySay(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        var created = (await kv.PutAsync("key", "b")).Revision;
        var changed = (await kv.PutAsync("key", "c")).Revision;
        async Task<bool> HoldsAsync(params Condition[] conditions) =>
            (await kv.Transaction().If(conditions).CommitAsync()).Succeeded;

        (
            await HoldsAsync(
                Condition.Exists("key"),
                Condition.Missing("other"),
                Condition.Version("key").Is(2),
                Condition.Version("other").Is(0),
                Condition.CreateRevision("key").Is(created),
                Condition.ModRevision("key").IsGreaterThan(created),
                Condition.Value("key").IsNot("b"),
                Condition.Value("key").IsLessThan("d"),
                Condition.Lease("key").Is(LeaseId.None),
                Condition.Version(KeyRange.Prefix("k")).IsGreaterThan(1)
            )
        )
            .Should()
            .BeTrue();
        (await HoldsAsync(Condition.ModRevision("key").IsLessThan(changed))).Should().BeFalse();
        (await HoldsAsync(Condition.Exists("key"), Condition.Missing("key"))).Should().BeFalse();

        var read = (await kv.GetAsync("key"))!;
        (await HoldsAsync(Condition.Unchanged(read))).Should().BeTrue();
        await kv.PutAsync("key", "c");
        (await HoldsAsync(Condition.Unchanged(read))).Should().BeFalse();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task NestedTransaction_DecidesByItself(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        var inner = kv.Transaction()
            .If(Condition.Exists("missing"))
            .Then(Operation.Put("yes", "1"))
            .Else(Operation.Put("no", "1"), Operation.GetRange(KeyRange.All));
        var outcome = await kv.Transaction().Then(Operation.Put("outer", "1"), Operation.Nested(inner)).CommitAsync();
        var nested = outcome.Results[1].Nested!;
        outcome.Succeeded.Should().BeTrue();
        nested.Succeeded.Should().BeFalse();
        nested.Results[1].Range!.Entries.Select(entry => entry.Key.ToString()).Should().Equal("no", "outer");
        nested.Revision.Should().Be(outcome.Revision);
    }
}
