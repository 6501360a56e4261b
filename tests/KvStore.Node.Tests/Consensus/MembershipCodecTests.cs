using StepKind = KvStore.Protocol.Snapshots.MembershipStep.Types.Kind;

namespace KvStore.Node.Tests;

public sealed class MembershipCodecTests
{
    /// <summary>
    /// A request's MembershipRequestKind is cast to the StepKind that the log stores, so the two enums must match.
    /// </summary>
    [Fact]
    public void KindsOfRequests_AreTheStoredOnes() =>
        Enum.GetValues<MembershipRequestKind>()
            .Select(static kind => (kind.ToString(), (int)kind))
            .Should()
            .Equal(Enum.GetValues<StepKind>().Select(static kind => (kind.ToString(), (int)kind)));
}
