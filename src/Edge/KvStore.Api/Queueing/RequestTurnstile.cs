using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;

namespace KvStore.Api;

/// <summary>
/// Puts the large requests that wait for memory into a fair order. Their users are still unknown, so a client is an
/// address. Thread-safe.
/// </summary>
internal sealed class RequestTurnstile(FairPermits turns) : IRequestTurnstile
{
    public async ValueTask<bool> TryEnterAsync(HttpContext http, long bytes, CancellationToken cancellationToken)
    {
        var flow = EtcdCall.FlowOf(http.Connection, user: "");
        return await turns.TakeAsync(flow, bytes, cancellationToken).ConfigureAwait(false) is null;
    }

    public void Leave() => turns.Release();
}
