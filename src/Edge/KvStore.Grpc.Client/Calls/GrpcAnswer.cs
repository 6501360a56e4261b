using System.Net;

namespace KvStore.Grpc.Client;

/// <summary>Checks a call's HTTP answer before Grpc.Net.Client reads it, to give the errors of etcd's client.</summary>
internal static class GrpcAnswer
{
    /// <summary>
    /// Returns the answer if it is gRPC, or has at least a gRPC status. Otherwise disposes it and throws
    /// <see cref="GrpcException"/>.
    /// </summary>
    public static HttpResponseMessage Checked(HttpResponseMessage response)
    {
        var type = response.Content.Headers.NonValidated.TryGetValues("Content-Type", out var values)
            ? values.ToString()
            : null;
        if (
            (response.StatusCode == HttpStatusCode.OK && GrpcHeaders.IsGrpcContentType(type))
            || response.Headers.NonValidated.Contains(GrpcHeaders.Status)
        )
            return response;
        using (response)
            throw new GrpcException(HttpStatusMapping.Unexpected((int)response.StatusCode, type));
    }
}
