using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// Ends a request whose client does not read the answer. <see cref="AnswerBudget"/> asks for that each second, until
/// the memory is free.
/// </summary>
/// <remarks>
/// The reset of a stream waits behind the frames that the socket has not taken, and so does the end of its handler. If
/// the client reads nothing at all, only closing the connection frees the answer.
/// </remarks>
internal sealed class UnreadAnswer(HttpContext http)
{
    /// <summary>A reset gets two seconds, because the connection may carry other calls.</summary>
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
