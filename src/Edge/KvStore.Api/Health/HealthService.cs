using Grpc.Core;
using KvStore.Protocol.Health;
using static KvStore.Protocol.Health.Health;

namespace KvStore.Api;

/// <summary>grpc.health.v1: reports that the process answers. For the health of the cluster, use /health and /readyz.</summary>
/// <param name="hasService">Whether a service of that name exists; the empty name stands for the whole server.</param>
internal sealed class HealthService(Func<string, bool> hasService) : HealthBase
{
    public override Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context) => IsKnown(request.Service)
        ? Task.FromResult(Serving())
        : throw new RpcException(new Status(StatusCode.NotFound, "unknown service"));

    public override async Task Watch(HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responses, ServerCallContext context)
    {
        var response = IsKnown(request.Service)
            ? Serving()
            : new HealthCheckResponse { Status = HealthCheckResponse.Types.ServingStatus.ServiceUnknown };
        await responses.WriteAsync(response).ConfigureAwait(false);
        await Task.Delay(Timeout.InfiniteTimeSpan, context.CancellationToken).ConfigureAwait(false);
    }

    private bool IsKnown(string service) => service.Length == 0 || hasService(service);

    private static HealthCheckResponse Serving() => new() { Status = HealthCheckResponse.Types.ServingStatus.Serving };
}
