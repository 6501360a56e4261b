using StepKind = KvStore.Protocol.Snapshots.MembershipStep.Types.Kind;

namespace KvStore.Node.Tests;

public sealed class MembershipCodecTests
{
    /// <summary>The kind in a client's request is cast to the kind that the log stores.</summary>
    [Fact]
    public void KindsOfRequests_AreTheStoredOnes() =>
        Enum.GetValues<MembershipRequestKind>()
            .Select(static kind => (kind.ToString(), (int)kind))
            .Should()
            .Equal(Enum.GetValues<StepKind>().Select(static kind => (kind.ToString(), (int)kind)));
}
