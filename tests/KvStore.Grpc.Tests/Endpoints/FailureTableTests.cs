using KvStore.Grpc.Client;

namespace KvStore.Grpc.Tests;

public sealed class FailureTableTests
{
    [Theory]
    [InlineData(StatusCode.Unknown, "etcdserver: too many requests", false, "Refused")]
    [InlineData(StatusCode.Unavailable, "etcdserver: too many requests", false, "Unknown")]
    [InlineData(StatusCode.FailedPrecondition, "etcdserver: rpc not supported for learner", false, "Refused")]
    [InlineData(StatusCode.Unknown, "etcdserver: rpc not supported for learner", false, "Unknown")]
    [InlineData(StatusCode.Unavailable, "etcdserver: no leader", true, "Refused")]
    [InlineData(StatusCode.Unavailable, "etcdserver: no leader", false, "Unknown")]
    [InlineData(StatusCode.Unavailable, "kvstore: this member has stopped serving: a", false, "Unknown")]
    [InlineData(StatusCode.Unavailable, "etcdserver: request timed out", true, "Unknown")]
    [InlineData(StatusCode.Aborted, "of a later release", true, "Unknown")]
    [InlineData(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded", false, "Final")]
    public void Status_HasItsOutcome(StatusCode code, string text, bool requiredLeader, string outcome) =>
        new GrpcException(code, text).Outcome(requiredLeader).ToString().Should().Be(outcome);

    [Fact]
    public void Refusal_AfterAnAttemptInDoubt_StaysUnknown()
    {
        var refusal = new GrpcException(StatusCode.FailedPrecondition, "etcdserver: rpc not supported for learner");
        var wrapped = new GrpcException(refusal.Status with { Code = StatusCode.Unavailable }, inner: refusal);

        wrapped.Outcome().Should().Be(FailureOutcome.Unknown);
    }
}
