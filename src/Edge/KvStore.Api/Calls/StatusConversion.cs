using Grpc.Core;
using KvStore.Grpc;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>
/// Converts between the three forms of a status: <see cref="EtcdError"/> of the core, <see cref="GrpcStatus"/> of the
/// transport, and <see cref="Status"/> of the gRPC packages. Their projects do not know each other, but all their codes
/// have gRPC's numbers.
/// </summary>
internal static class StatusConversion
{
    /// <summary>A null error becomes OK.</summary>
    public static GrpcStatus ToStatus(this EtcdError? error) =>
        error is null ? GrpcStatus.OK : new GrpcStatus((Grpc.StatusCode)(int)error.Code, error.Text);

    public static GrpcStatus ToStatus(this Status status) =>
        new((Grpc.StatusCode)(int)status.StatusCode, status.Detail);

    public static Status ToPackageStatus(this EtcdError error) =>
        new((global::Grpc.Core.StatusCode)(int)error.Code, error.Text);

    public static EtcdError ToError(this GrpcStatus status) => new((GrpcCode)(int)status.Code, status.Message);
}
