using System.Net;
using System.Text;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;

namespace KvStore.Api;

/// <summary>The settings of <see cref="AccessControl"/>.</summary>
public sealed record AccessOptions
{
    /// <summary>--host-whitelist. "*" or empty: any.</summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    /// <summary>--cors. "*": any. Empty: any while authentication is on, and otherwise none.</summary>
    public IReadOnlyList<string> Origins { get; init; } = [];

    /// <summary>The host names in the member's advertised URLs, and the name of its machine.</summary>
    public IReadOnlyList<string> OwnNames { get; init; } = [];
}

/// <summary>
/// Keeps foreign web pages away from a member's HTTP ports. Such a page has another origin, or has pointed its own name
/// at the member (DNS rebinding, CVE-2018-5702). Browsers send plain-text POSTs and open WebSockets without a
/// preflight, so the page is refused outright; etcd only leaves out the CORS headers. gRPC calls are not checked.
/// </summary>
public sealed class AccessControl(EtcdServices services, AccessOptions options)
{
    private const string Any = "*";

    private const string ForeignPage =
        "Requests from this web page are not allowed. Add its origin to --cors.\n"
        + "If it has a name of this member, add that name to --host-whitelist.\n";

    private readonly CallerIdentity _identities = services.Calls.Identity;

    /// <summary>
    /// For the client ports: answers refused requests and CORS preflight requests, and passes all other requests to
    /// <paramref name="next"/>.
    /// </summary>
    public Task InvokeAsync(HttpContext http, RequestDelegate next)
    {
        // With TLS, the client has verified that the name belongs to this server.
        if (!GrpcKestrel.IsEncrypted(http) && !IsAllowedHost(HostOf(http.Request)))
            return RefuseHostAsync(http);
        if (ReadingOriginOf(http.Request) is { } origin)
        {
            http.Response.Headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
            http.Response.Headers.AccessControlAllowOrigin = origin;
            http.Response.Headers.AccessControlAllowHeaders = "accept, content-type, authorization";
        }

        return HttpMethods.IsOptions(http.Request.Method) ? Task.CompletedTask : RefusePagesAsync(http, next);
    }

    /// <summary>Refuses a foreign page, and passes all other requests to <paramref name="next"/>.</summary>
    public Task RefusePagesAsync(HttpContext http, RequestDelegate next)
    {
        var origin = http.Request.Headers.Origin.ToString();
        if (options.Origins.Contains(Any) || options.Origins.Contains(origin) || !IsOfForeignPage(http, origin))
            return next(http);
        var isExcludedByList = options.Origins.Count > 0 && origin.Length > 0;
        // These show flags, peers and prefixes, and ask for no login.
        var isMonitoring = http.Request.Path.Value is "/metrics" or "/debug/vars";
        if (_identities.Table.IsEnabled && !isExcludedByList && !isMonitoring)
        {
            WebPages.RequireLogin(http);
            return next(http);
        }

        var certificate = http.Connection.ClientCertificate is { } shown ? _identities.NameOf(shown) : "";
        _identities.Log.Write(http, AuthRefusalReason.ForeignWebPage, user: "", certificate);
        return WriteAsync(http, StatusCodes.Status403Forbidden, ForeignPage);
    }

    /// <summary>The origin whose pages may read the answer, or null.</summary>
    private string? ReadingOriginOf(HttpRequest request)
    {
        if (options.Origins.Contains(Any) || (options.Origins.Count == 0 && _identities.Table.IsEnabled))
            return Any;
        var origin = request.Headers.Origin.ToString();
        return options.Origins.Contains(origin) ? origin : null;
    }

    private bool IsOfForeignPage(HttpContext http, string origin)
    {
        if (!WebPages.AreOfBrowser(http.Request.Headers))
            return false;
        // WebSocket libraries name the member as their origin, by whichever name they reach it.
        var isOwnOrigin = IsOriginOf(http.Request, origin);
        if (isOwnOrigin && JsonSocket.IsAskedFor(http.Request) && !WebPages.NamesBrowser(http.Request.Headers))
            return false;
        // TLS proves the name only if the page's own connection has it, and a proxy may have added it.
        if (!IsOwnName(HostOf(http.Request)) && (origin.Length > 0 || !GrpcKestrel.IsEncrypted(http)))
            return true;
        if (origin.Length > 0)
            return !isOwnOrigin;
        // A GET changes nothing, and without an origin, only the person who opened it can read its answer.
        return !HttpMethods.IsGet(http.Request.Method) && !HttpMethods.IsHead(http.Request.Method);
    }

    /// <summary>Whether the origin has the host and port to which the request was sent, with any scheme.</summary>
    private static bool IsOriginOf(HttpRequest request, string origin) =>
        origin.Split("://") is [_, var authority]
        && authority.TrimEnd('/').Equals(SentHost.Of(request), StringComparison.OrdinalIgnoreCase);

    /// <summary>True for an address, and for the names that no stranger's DNS server can point at the member.</summary>
    private bool IsOwnName(string host) =>
        IPAddress.TryParse(host, out _)
        || host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
        || options.OwnNames.Contains(host, StringComparer.OrdinalIgnoreCase)
        || (host != Any && options.Hosts.Contains(host));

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
        options.Hosts.Count == 0
        || options.Hosts.Contains(Any)
        || options.Hosts.Contains(host)
        || (host is ['[', .. var address, ']'] && options.Hosts.Contains(address));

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
