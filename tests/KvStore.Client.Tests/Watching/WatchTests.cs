using KvStore.Testing;

namespace KvStore.Client.Tests;

/// <summary>Tests watches on KvStore and etcd.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class WatchTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Fact]
    public async Task WatchAsync_EndsWithItsTokenOrACompaction()
    {
        using var scratch = new Scratch(members, Members.Ours);
        var from = new WatchOptions { From = (await scratch.Client.Kv.PutAsync("key", "1")).Revision };
        using var ending = new CancellationTokenSource(Timeouts.Usual);
        await using var batches = scratch.Client.Watch.WatchAsync("key", from, ending.Token).GetAsyncEnumerator();
        (await batches.MoveNextAsync(), batches.Current.Revision).Should().Be((true, from.From));
        var waiting = batches.MoveNextAsync().AsTask();
        await ending.CancelAsync();
        await Awaiting(() => waiting.WaitAsync(Timeouts.Usual)).Should().ThrowAsync<OperationCanceledException>();

        await scratch.Client.Kv.CompactAsync((await scratch.Client.Kv.PutAsync("key", "2")).Revision);
        await Awaiting(() => scratch.Client.Watch.WatchAsync("key", from, Limits.Patient()).FirstAsync().AsTask())
            .Should()
            .ThrowExactlyAsync<CompactedException>();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Watch_Started_MissesNothingThatFollows(string which)
    {
        using var scratch = new Scratch(members, which);
        await using var watch = await scratch.Client.Watch.StartAsync(
            KeyRange.All,
            new WatchOptions { WithPrevious = true },
            Limits.Patient()
        );
        var put = await scratch.Client.Kv.PutAsync("a", "1");
        watch.ConfirmedAt.Should().BeLessThan(put.Revision);
        var created = (await watch.ReadAsync(Limits.Patient())).Events.Should().ContainSingle().Which;
        (created.Kind, created.IsCreation, created.Entry.Value.ToString(), created.Previous)
            .Should()
            .Be((WatchEventKind.Put, true, "1", null));

        var outcome = await scratch
            .Client.Kv.Transaction()
            .Then(Operation.Put("a", "2"), Operation.Put("b", "2"))
            .CommitAsync();
        var both = await watch.ReadAsync(Limits.Patient());
        (both.Revision, both.Events.Count).Should().Be((outcome.Revision, 2));
        both.Events.Select(change => (change.Key.ToString(), change.IsCreation, change.Previous?.Value.ToString()))
            .Should()
            .Equal(("a", false, "1"), ("b", true, null));

        await watch.RequestProgressAsync();
        (await watch.ReadAsync(Limits.Patient())).IsProgress.Should().BeTrue();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Watch_Filtered_LeavesAway(string which)
    {
        using var scratch = new Scratch(members, which);
        var before = (await scratch.Client.Kv.PutAsync("a", "1")).Revision;
        await scratch.Client.Kv.DeleteAsync("a");
        await scratch.Client.Kv.PutAsync("a", "2");
        await using var deletions = await scratch.Client.Watch.StartAsync(
            "a",
            new WatchOptions { From = before, IgnoresPuts = true },
            Limits.Patient()
        );
        (await deletions.ReadAsync(Limits.Patient()))
            .Events.Should()
            .ContainSingle()
            .Which.Kind.Should()
            .Be(WatchEventKind.Delete);
        await using var puts = await scratch.Client.Watch.StartAsync(
            "a",
            new WatchOptions { From = before, IgnoresDeletes = true },
            Limits.Patient()
        );
        (await puts.ReadAsync(Limits.Patient()))
            .Events.Select(change => change.Entry.Value.ToString())
            .Should()
            .Equal("1", "2");
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Watch_OfMoreThanAMessageHolds_ArrivesWhole(string which)
    {
        using var scratch = new Scratch(members, which);
        // Three revisions of 1 MB each exceed the 2 MB at which servers split a response into fragments.
        var large = new byte[1_000_000];
        var first = (await scratch.Client.Kv.PutAsync("large", large)).Revision;
        await scratch.Client.Kv.PutAsync("large", large);
        await scratch.Client.Kv.PutAsync("large", large);
        await using var watch = await scratch.Client.Watch.StartAsync(
            "large",
            new WatchOptions { From = first },
            Limits.Patient()
        );
        var versions = new List<long>();
        while (versions.Count < 3)
            versions.AddRange((await watch.ReadAsync(Limits.Patient())).Events.Select(change => change.Entry.Version));
        versions.Should().Equal(1, 2, 3);
    }
}
