using System.Text;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server;

/// <summary>
/// Checks HTTP requests on the client ports, but not gRPC calls: the host name of the request, against DNS rebinding
/// (CVE-2018-5702), and the origin of the web page that sent it. The defaults are etcd's, but etcd serves other origins
/// and only leaves out the CORS headers.
/// </summary>
/// <param name="hosts">--host-whitelist. "*" or empty: any.</param>
/// <param name="origins">--cors. "*" or empty: any.</param>
internal sealed class AccessControl(IReadOnlyCollection<string> hosts, IReadOnlyCollection<string> origins)
{
    private const string Any = "*";

    private const string OtherOrigin =
        "Requests from this origin are not allowed. Add the origin of the web page to --cors.\n";

    /// <summary>
    /// Answers refused requests and CORS preflight requests, and passes all other requests to <paramref name="next"/>.
    /// </summary>
    public Task InvokeAsync(HttpContext http, RequestDelegate next)
    {
        // With TLS, the client has verified that the name belongs to this server.
        if (!GrpcKestrel.IsEncrypted(http) && !IsAllowedHost(HostOf(http.Request)))
            return RefuseHostAsync(http);
        var origin = IsAllowed(origins, Any) ? Any : http.Request.Headers.Origin.ToString();
        if (IsAllowed(origins, origin))
        {
            http.Response.Headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
            http.Response.Headers.AccessControlAllowOrigin = origin;
            http.Response.Headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        }

        if (HttpMethods.IsOptions(http.Request.Method))
            return Task.CompletedTask;
        // Refuse other origins outright: browsers send plain-text POSTs and open WebSockets without a preflight, so
        // omitting CORS headers would stop neither.
        return origin.Length == 0 || IsAllowed(origins, origin)
            ? next(http)
            : WriteAsync(http, StatusCodes.Status403Forbidden, OtherOrigin);
    }

    /// <summary>
    /// The host as the client sent it, without its port. As in etcd, a value that does not have the form host:port is
    /// returned unchanged.
    /// </summary>
    private static string HostOf(HttpRequest request)
    {
        var sent = SentHost.Of(request);
        var colon = sent.LastIndexOf(':');
        if (colon < 0 || sent.AsSpan(colon).ContainsAny('[', ']'))
            return sent;
        var host = sent[..colon];
        return host is ['[', .., ']'] || !host.AsSpan().ContainsAny(":[]") ? host : sent;
    }

    /// <summary>In etcd's --host-whitelist, an IPv6 address has no brackets.</summary>
    private bool IsAllowedHost(string host) =>
        IsAllowed(hosts, host) || (host is ['[', .. var address, ']'] && IsAllowed(hosts, address));

    private static bool IsAllowed(IReadOnlyCollection<string> list, string name) =>
        list.Count == 0 || list.Contains(Any) || list.Contains(name);

    private static Task RefuseHostAsync(HttpContext http)
    {
        var text =
            $"The host name \"{HostOf(http.Request)}\" is not allowed over plain HTTP. Use HTTPS, or add the name to --host-whitelist.\n"
            + "This keeps web pages from reaching the server by DNS rebinding (CVE-2018-5702).\n";
        return WriteAsync(http, StatusCodes.Status421MisdirectedRequest, text);
    }

    private static Task WriteAsync(HttpContext http, int status, string text)
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = "text/plain; charset=utf-8";
        http.Response.Headers.XContentTypeOptions = "nosniff";
        return http.Response.Body.WriteAsync(Encoding.UTF8.GetBytes(text)).AsTask();
    }
}
