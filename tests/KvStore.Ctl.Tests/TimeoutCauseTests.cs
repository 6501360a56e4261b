using KvStore.Grpc;

namespace KvStore.Ctl.Tests;

/// <summary>
/// Tests the explanation that kvctl prints before `context deadline exceeded` when a member accepts a call and never
/// answers.
/// </summary>
public sealed class TimeoutCauseTests
{
    private const string Detail = "m1:2379: connected, but no answer; the member may have no leader or be overloaded";

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void UnansweredCall_ShowsWhatTheClientKnows(bool isOfLogIn)
    {
        var late = new GrpcStatus(StatusCode.DeadlineExceeded, "context deadline exceeded");
        var failure = new GrpcException(late, inner: isOfLogIn ? new GrpcException(late) : null)
        {
            IsOfLogIn = isOfLogIn,
            Endpoint = "m1:2379",
            Detail = Detail,
        };

        ErrorText.CauseOf(failure).Should().Contain($"\"error\":\"{Detail}\"");
    }
}
