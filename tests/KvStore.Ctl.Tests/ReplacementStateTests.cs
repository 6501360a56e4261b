using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests how `kvctl member replace` finds the old member, also after the cluster has removed it and so has forgotten
/// its name.
/// </summary>
public sealed class ReplacementStateTests
{
    private const ulong OldId = 0x8e9e05c52164694d;
    private const string NewUrl = "http://127.0.0.1:2380";

    [Theory]
    [InlineData("8e9e05c52164694d")]
    [InlineData("m1")]
    [InlineData("e1")]
    [InlineData("db1")]
    public void OldMembersIdOrAnyName_IsDone(string oldMember) => StateOf(oldMember).IsDone.Should().BeTrue();

    [Fact]
    public void AnotherId_IsRefused()
    {
        var reading = static () => StateOf("91bc3c398fb3c146");

        reading.Should().Throw<CtlException>().WithMessage("no member has the ID or name*");
    }

    [Fact]
    public void ReadReplica_IsRefused_WithARemedyThatKeepsItsRole()
    {
        var replica = new Member
        {
            ID = OldId,
            Name = "m1",
            IsLearner = true,
            IsReadReplica = true,
        };
        var seen = new ProgressResponse { Members = { new MemberProgress { Member = replica } } };

        var reading = () => ReplacementState.Of(seen, "m1", [NewUrl]);

        reading.Should().Throw<CtlException>().WithMessage("*add a new one with --read-replica");
    }

    private static ReplacementState StateOf(string oldMember)
    {
        var successor = new Member { ID = 7, PeerURLs = { NewUrl } };
        var seen = new ProgressResponse
        {
            Members =
            {
                new MemberProgress { Member = successor, Replaces = OldId },
            },
            Removed = { OldId },
        };
        return ReplacementState.Of(seen, oldMember, [NewUrl]);
    }
}
