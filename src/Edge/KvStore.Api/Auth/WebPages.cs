using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;

namespace KvStore.Api;

/// <summary>
/// Recognizes the requests that a browser sends for a web page. A browser adds its client certificate unasked,
/// whichever site the page is from. So that certificate must not identify the caller, even for an origin in --cors.
/// </summary>
internal static class WebPages
{
    private const string FetchSite = "sec-fetch-site";

    /// <summary>
    /// True if a page has caused the call. Programs may send Origin or Referer as gRPC metadata, and etcd logs them in.
    /// So over gRPC, only Sec-Fetch-Site counts. Forms and WebSockets cannot make gRPC calls.
    /// </summary>
    public static bool HaveSent(GrpcCall call) =>
        JsonGateway.RequestOf(call) is { } request
            ? AreOfBrowser(request.Request.Headers)
            : call.Header(FetchSite) is not null;

    /// <summary>Marks a page's request that is served only because authentication is on.</summary>
    public static void RequireLogin(HttpContext http) => http.Features.Set(new LoginRequirement());

    /// <summary>
    /// True if the call must be refused while authentication is off. A page can keep its request open until then.
    /// </summary>
    public static bool NeedsLogin(GrpcCall call) =>
        JsonGateway.RequestOf(call)?.Features.Get<LoginRequirement>() is not null;

    /// <summary>
    /// True if the request has a browser's header. A page cannot remove Origin or Sec-Fetch-Site, and browsers send
    /// Origin with every POST and WebSocket. Before 2020, some sent a form without both, but a form cannot change the
    /// User-Agent. Sec-Fetch-Mode and "Mozilla" prove nothing: Node.js and PowerShell send them, too.
    /// </summary>
    public static bool AreOfBrowser(IHeaderDictionary headers) =>
        headers.Origin.Count > 0
        || headers.Referer.Count > 0
        || headers.ContainsKey(FetchSite)
        || NamesBrowser(headers);

    /// <summary>True if the User-Agent is a browser's. A page cannot change that of a WebSocket.</summary>
    public static bool NamesBrowser(IHeaderDictionary headers) =>
        headers.UserAgent.ToString().Contains("Gecko", StringComparison.Ordinal);

    private sealed class LoginRequirement;
}
