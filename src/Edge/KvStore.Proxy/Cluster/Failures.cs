using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Proxy;

internal static class Failures
{
    public static GrpcException NoAnswer() => new(StatusCode.Unavailable, "grpc-proxy: the member did not answer");

    public static GrpcException ToException(this EtcdError error) => new((StatusCode)(int)error.Code, error.Text);

    public static bool Is(this GrpcException failure, EtcdError error) => failure.Status.Message == error.Text;
}
