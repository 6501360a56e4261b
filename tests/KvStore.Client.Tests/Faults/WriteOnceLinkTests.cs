using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests writes that happen once on KvStore and etcd, over links that lose answers or hold requests.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class WriteOnceLinkTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    /// <summary>The same transactions run on two equal prefixes, with and without the option and the loss.</summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task RebuiltAnswer_EqualsTheServersOwn(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var wire = new FaultyWire(members[which].ClientPort);
        using var once = new KvClient($"{wire.Endpoint},writeOncePrefix={scratch.Prefix}once/");
        var lossy = once.WithPrefix(scratch.Prefix + "lossy/").Kv;
        var plain = scratch.Client.WithPrefix("plain/").Kv;
        for (var seed = 0; seed < 12; seed++)
        {
            foreach (var kv in new[] { plain, lossy })
                await kv.Transaction()
                    .Then([.. "abcd".Select(key => Operation.Put($"{key}", $"{seed % 3}"))])
                    .CommitAsync();
            var expected = await Mixed(plain, seed).CommitAsync();

            wire.StealNext();
            var rebuilt = await Mixed(lossy, seed).CommitAsync();

            rebuilt
                .Should()
                .BeEquivalentTo(expected, static rules =>
                    rules.ComparingByValue<KvBytes>().Excluding(static member => member.Type == typeof(Revision))
                );
            rebuilt.Revision.Should().Be((await lossy.GetAsync("last"))!.ModRevision);
            (await lossy.GetAsync("last"))!.Version.Should().Be(seed + 1);
        }

        wire.Stolen.Should().Be(12);
    }

    /// <summary>
    /// The request that the link has held back is replayed, because a closed connection might drop it.
    /// </summary>
    [Theory]
    [MemberData(nameof(Both))]
    public async Task AbandonedWrite_NeverLandsAfterALaterOne(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var link = new FaultyLink(members[which].ClientPort);
        using var client = new KvClient($"{link.Endpoint},writeOncePrefix={scratch.Prefix}once/");
        var key = scratch.Prefix + "key";
        await client.Kv.PutAsync(key, "first");
        var used = (await scratch.Whole.Kv.GetRangeAsync(KeyRange.Prefix(scratch.Prefix + "once/"))).Entries.Single();
        var write = client.Kv.Transaction().Then(Operation.Put(key, "abandoned"));
        var late = new Marker(used.Key.ToByteString(), used.ModRevision.Value).Guard(write.ToRequest());

        link.Set(LinkFault.DropsRequests);
        using var impatient = new CancellationTokenSource(TimeSpan.FromMilliseconds(200));
        await Awaiting(() => write.CommitAsync(impatient.Token)).Should().ThrowAsync<OperationCanceledException>();
        var later = client.Kv.PutAsync(key, "later");
        link.Set(LinkFault.Resets);
        link.Set(LinkFault.None);
        await later;

        (await scratch.Whole.Kv.TxnAsync(late)).Succeeded.Should().BeFalse();
        (await scratch.Whole.Kv.GetAsync(key))!.Value.ToString().Should().Be("later");
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task WriteInDoubt_WhoseMarkerIsDeleted_IsUnknown_AndNotRepeated(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var link = new FaultyLink(members[which].ClientPort);
        using var client = new KvClient($"{link.Endpoint},writeOncePrefix={scratch.Prefix}once/");
        await client.Kv.PutAsync(scratch.Prefix + "other", "");

        link.Set(LinkFault.DropsAnswers);
        var put = client.Kv.PutAsync(scratch.Prefix + "key", "");
        await Until.TrueAsync(async () => await scratch.Client.Kv.GetAsync("key") is not null);
        await scratch.Client.Kv.DeleteAsync(KeyRange.Prefix("once/"));
        link.Set(LinkFault.Resets);
        link.Set(LinkFault.None);

        (await Awaiting(() => put).Should().ThrowAsync<GrpcException>()).Which.IsOutcomeUnknown().Should().BeTrue();
        (await scratch.Client.Kv.GetAsync("key"))!.Version.Should().Be(1);
    }

    private static Transaction Mixed(KvCalls kv, int seed)
    {
        Condition[] conditions =
        [
            Condition.Value(KeyRange.Between("a", "e")).Is("1"),
            Condition.Value("missing").IsNot("1"),
            Condition.Missing("missing"),
            Condition.Version("d").IsGreaterThan(4),
        ];
        var nested = kv.Transaction()
            .If(conditions[seed % 4])
            .Then(Operation.Delete(KeyRange.Between("b", "d"), withPrevious: seed % 2 == 0))
            .Else(Operation.Get("b"), Operation.Delete("c"));
        return kv.Transaction()
            .If(Condition.Value("a").IsLessThan("2"))
            .Then(
                Operation.GetRange(KeyRange.All, new RangeOptions { EntriesMax = 2 }),
                Operation.Put("a", "new", new PutOptions { WithPrevious = true }),
                Operation.Get("a"),
                Operation.Delete("b"),
                Operation.Nested(nested),
                Operation.Put("last", "then"),
                Operation.GetRange(KeyRange.All)
            )
            .Else(Operation.Get("last"), Operation.Put("last", "else"));
    }
}
