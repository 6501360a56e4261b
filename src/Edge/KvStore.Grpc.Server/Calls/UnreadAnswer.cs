using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// Aborts a request whose client does not read the answer. <see cref="SharedBudget"/> calls it each second, until the
/// memory is free.
/// </summary>
/// <remarks>
/// A stream's reset, and the end of its handler, wait behind the frames that the socket has not accepted. If the client
/// reads nothing at all, only closing the connection frees the answer.
/// </remarks>
internal sealed class UnreadAnswer(HttpContext http)
{
    /// <summary>
    /// How often the stream is reset, once a second, before closing the whole connection, which may carry other calls.
    /// </summary>
    private const int ResetsMax = 2;

    private int _resets;

    public void GiveUp()
    {
        if (_resets++ < ResetsMax)
            http.Abort();
        else
            http.Features.Get<IConnectionLifetimeFeature>()?.Abort();
    }
}
