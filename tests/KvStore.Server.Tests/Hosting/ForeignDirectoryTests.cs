using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server.Tests;

public sealed class ForeignDirectoryTests
{
    [Fact]
    public void Replacement_ThatKnowsOnlyTheMemberItReplaces_IsNotRefused()
    {
        string[] urls = ["http://127.0.0.1:2380"];
        var replaced = new StateMachine.Member
        {
            Id = new MemberId(1),
            Name = "m1",
            PeerUrls = [.. urls],
        };
        var status = new NodeStatus
        {
            Cluster = default,
            Self = new MemberId(4),
            Members = [replaced],
        };
        Invoking(() => ForeignDirectory.Refuse(status, "m1", urls)).Should().NotThrow();

        var listed = status with { Members = [replaced, new StateMachine.Member { Id = status.Self, Name = "m4" }] };
        Invoking(() => ForeignDirectory.Refuse(listed, "m1", urls)).Should().ThrowExactly<StartException>();
    }
}
