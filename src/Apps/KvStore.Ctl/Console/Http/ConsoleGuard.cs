using System.Net;
using System.Security.Cryptography;
using System.Text;

namespace KvStore.Ctl;

/// <summary>
/// Protects the console from other web pages and other local users. The Host check stops DNS rebinding to 127.0.0.1.
/// The token is not a cookie, because browsers send cookies to every port of a host.
/// </summary>
internal sealed class ConsoleGuard(Uri root)
{
    private const int TokenDigits = 48;

    private const string ContentPolicy =
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
        + "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

    public string Token { get; } = RandomNumberGenerator.GetHexString(TokenDigits, lowercase: true);

    public static void Protect(HttpListenerResponse response)
    {
        response.Headers["Content-Security-Policy"] = ContentPolicy;
        response.Headers["Cross-Origin-Opener-Policy"] = "same-origin";
        response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        response.Headers["X-Content-Type-Options"] = "nosniff";
        // With `no-referrer`, browsers may send `Origin: null` for the page's own calls.
        response.Headers["Referrer-Policy"] = "same-origin";
        response.Headers["Cache-Control"] = "no-store";
    }

    public void CheckSource(HttpListenerRequest request)
    {
        // On Windows, the system's HTTP driver owns the socket and may listen on all addresses.
        if (!IPAddress.IsLoopback(request.RemoteEndPoint.Address) || request.Headers["Host"] != root.Authority)
            throw new ConsoleException(
                HttpStatusCode.Forbidden,
                $"the console answers only at {root}; a tunnel must use the same port"
            );
        if (request.Headers["Origin"] is { } origin && origin != root.GetLeftPart(UriPartial.Authority))
            throw new ConsoleException(HttpStatusCode.Forbidden, "other pages may not use the console");
    }

    public void CheckToken(HttpListenerRequest request)
    {
        var given = Encoding.UTF8.GetBytes(request.Headers["Authorization"] ?? "");
        var expected = Encoding.UTF8.GetBytes("Bearer " + Token);
        if (!CryptographicOperations.FixedTimeEquals(given, expected))
            throw new ConsoleException(
                HttpStatusCode.Unauthorized,
                "missing or invalid token; open the address that kvctl console printed"
            );
    }
}
