using KvStore.Grpc;
using KvStore.Primitives;

namespace KvStore.Client.Tests;

/// <summary>Tests the client's key-value API on KvStore and etcd.</summary>
[Collection(MembersCollection.Name)]
[Trait("Tier", "e2e")]
public sealed class KvTests(Members members)
{
    public static TheoryData<string> Both => Members.Both;

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Key_PutReadAndDeleted_TellsItsHistory(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        (await kv.GetAsync("a")).Should().BeNull();
        var first = await kv.PutAsync("a", "1");
        first.Previous.Should().BeNull();
        var second = await kv.PutAsync("a", "2", new PutOptions { WithPrevious = true });
        second.Previous.Should().Be(new KvEntry("a", "1", first.Revision, first.Revision, 1, LeaseId.None));
        (await kv.GetAsync("a")).Should().Be(new KvEntry("a", "2", first.Revision, second.Revision, 2, LeaseId.None));
        (await kv.GetAsync("a", new ReadOptions { AtRevision = first.Revision, IsSerializable = true }))!
            .Value.ToString()
            .Should()
            .Be("1");

        var deleted = await kv.DeleteAsync("a", withPrevious: true);
        (deleted.Deleted, deleted.Previous.Should().ContainSingle().Which.Value.ToString()).Should().Be((1L, "2"));
        (await kv.DeleteAsync("a")).Deleted.Should().Be(0);
        (await kv.GetAsync("a")).Should().BeNull();
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Range_ReadInPages_IsAllOfOneRevision(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        var names = Enumerable.Range(0, 10).Select(i => $"page/{i}").ToArray();
        foreach (var name in names)
            await kv.PutAsync(name, "x");
        var seen = new List<string>();
        await foreach (var entry in kv.ReadAllAsync(KeyRange.Prefix("page/"), pageEntries: 3))
        {
            // This key belongs on a later page, but is written after the read's revision, so it must not appear.
            if (seen.Count == 0)
                await kv.PutAsync("page/99", "too late");
            seen.Add(entry.Key.ToString());
        }

        seen.Should().Equal(names);
        (await kv.CountAsync(KeyRange.Prefix("page/"))).Should().Be(11);
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Range_OrderedAndLimited_IsCutAndCounted(string which)
    {
        using var scratch = new Scratch(members, which);
        var kv = scratch.Client.Kv;
        foreach (var name in new[] { "b", "c", "a" })
            await kv.PutAsync(name, "of " + name);
        var newest = await kv.GetRangeAsync(
            KeyRange.All,
            new RangeOptions
            {
                OrderBy = KeyOrder.CreateRevision,
                IsDescending = true,
                EntriesMax = 2,
                KeysOnly = true,
            }
        );
        newest.Entries.Select(entry => entry.Key.ToString()).Should().Equal("a", "c");
        Assert.All(newest.Entries, entry => entry.Value.IsEmpty.Should().BeTrue());
        (newest.Count, newest.HasMore).Should().Be((3L, true));
        (await kv.GetRangeAsync(KeyRange.From("b")))
            .Entries.Select(entry => entry.Key.ToString())
            .Should()
            .Equal("b", "c");
        (await kv.GetRangeAsync(KeyRange.Between("", "c")))
            .Entries.Select(entry => entry.Key.ToString())
            .Should()
            .Equal("a", "b");
    }

    [Theory]
    [MemberData(nameof(Both))]
    public async Task Refusal_IsEtcdsStatusAndText(string which)
    {
        using var client = members.Connect(which);
        var refused = (
            await Awaiting(() => client.Kv.PutAsync("", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (refused.Code, refused.Message).Should().Be((StatusCode.InvalidArgument, "etcdserver: key is not provided"));
        using var scratch = new Scratch(members, which);
        var ours = (
            await Awaiting(() => scratch.Client.Kv.PutAsync("", "value")).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        (ours.Code, ours.Message).Should().Be((refused.Code, refused.Message));
    }

    [Fact]
    public void Bytes_AreEqualByContent_AndTextIsUtf8()
    {
        KvBytes text = "grün";
        KvBytes bytes = new byte[] { 0x67, 0x72, 0xc3, 0xbc, 0x6e };
        bytes.Should().Be(text);
        bytes.GetHashCode().Should().Be(text.GetHashCode());
        bytes.ToString().Should().Be("grün");
        Assert.Equal(KvBytes.Empty, default);
        (text != "grau").Should().BeTrue();
    }

    [Fact]
    public void Ranges_ContainWhatTheServerMeans()
    {
        KeyRange.Prefix("ab").Contains("abc").Should().BeTrue();
        KeyRange.Prefix("ab").Contains("ac").Should().BeFalse();
        KeyRange.Between("a", "c").Contains("b").Should().BeTrue();
        KeyRange.Between("a", "c").Contains("c").Should().BeFalse();
        KeyRange.All.Contains(new byte[] { 0 }).Should().BeTrue();
        KeyRange.From("b").Contains("z").Should().BeTrue();
        KeyRange.One("b").Contains("bb").Should().BeFalse();
        // No byte follows 0xff, so the range of this prefix extends to the end of the key space.
        KeyRange.Prefix(new byte[] { 0xff }).End.Should().Equal(KeyRanges.FromKey);
    }
}
