using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Proxy;

internal static class Failures
{
    public static GrpcException NoAnswer() => new(StatusCode.Unavailable, "grpc-proxy: the member did not answer");

    public static GrpcException ToException(this EtcdError error) => new((StatusCode)(int)error.Code, error.Text);

    public static bool Is(this GrpcException failure, EtcdError error) => failure.Status.Message == error.Text;

    /// <summary>
    /// Whether the call may succeed at another member. A member that stops or dies ends its streams with one of these
    /// codes.
    /// </summary>
    public static bool IsOfMember(this GrpcException failure) =>
        failure.Code is StatusCode.Unavailable or StatusCode.Canceled or StatusCode.Internal;

    /// <summary>
    /// Whether the call may have succeeded although its code suggests a refusal: the stream broke, or the response was
    /// too large.
    /// </summary>
    public static bool HidesOutcome(this GrpcException failure) =>
        failure.Code is StatusCode.Canceled or StatusCode.Internal || failure.InnerException is InvalidDataException;
}
