using System.Net;

namespace KvStore.Ctl;

internal sealed class ConsoleException(HttpStatusCode status, string text) : Exception(text)
{
    public HttpStatusCode Status { get; } = status;
}
