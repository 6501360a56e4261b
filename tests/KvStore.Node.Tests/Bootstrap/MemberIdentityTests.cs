using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>Member and cluster IDs must equal etcd's, and must not depend on the members' order or names.</summary>
public sealed class MemberIdentityTests
{
    private const ulong DefaultMember = 0x8e9e05c52164694d;
    private const ulong DefaultCluster = 0xcdf818194e3a8c32;

    [Fact]
    public void DefaultMember_HasEtcdsIds()
    {
        var plan = BootstrapPlan.Found([("default", ["http://localhost:2380"])], "etcd-cluster", "default");
        plan.Self.Should().Be(new MemberId(DefaultMember));
        plan.Cluster.Should().Be(new ClusterId(DefaultCluster));
        plan.Self.ToString().Should().Be("8e9e05c52164694d");
    }

    [Fact]
    public void Founders_GetTheSameIdsInAnyOrder()
    {
        var first = BootstrapPlan.Found([("a", ["http://a:1", "http://a:2"]), ("b", ["http://b:1"])], "t", "a");
        var second = BootstrapPlan.Found([("b", ["http://b:1"]), ("a", ["http://a:2", "http://a:1"])], "t", "b");
        second.Cluster.Should().Be(first.Cluster);
        second.Members.Select(m => m.Id).Should().Equal(first.Members.Select(m => m.Id));
        second.Self.Should().NotBe(first.Self);
        first.Members.Single(m => m.Name == "a").PeerUrls.Should().Equal("http://a:1", "http://a:2");
    }

    [Fact]
    public void AddedMember_GetsAnIdOfItsNumber()
    {
        var first = MemberIdentity.OfAdded(["http://a:1"], 1);
        MemberIdentity.OfAdded(["http://a:1"], 2).Should().NotBe(first);
        MemberIdentity.OfAdded(["http://a:1"], 1).Should().Be(first);
    }
}
