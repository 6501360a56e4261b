using Microsoft.AspNetCore.Http;

namespace KvStore.Api;

/// <summary>
/// Recognizes the requests that a browser sends for a web page. A browser adds its client certificate unasked,
/// whichever site the page is from. So that certificate must not identify the caller, even for an origin in --cors.
/// </summary>
internal static class WebPages
{
    /// <summary>
    /// True if the request has a browser's header. A page cannot remove Origin or Sec-Fetch-Site, and browsers send
    /// Origin with every POST and WebSocket. Before 2020, some sent a form without both, but a form cannot change the
    /// User-Agent. Sec-Fetch-Mode and "Mozilla" prove nothing: Node.js and PowerShell send them, too.
    /// </summary>
    public static bool HaveSent(HttpRequest request)
    {
        var headers = request.Headers;
        return headers.Origin.Count > 0
            || headers.Referer.Count > 0
            || headers.ContainsKey("Sec-Fetch-Site")
            || headers.UserAgent.ToString().Contains("Gecko", StringComparison.Ordinal);
    }
}
