using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Web;
using Amazon.Runtime;

namespace KvStore.Archive.Tests;

/// <summary>
/// A fake of AWS's Security Token Service (STS), which refuses requests for any other service. It issues the access key
/// "key-of-ROLE" for a role. When it serves as the SDK's HTTP client factory, it opens no socket.
/// </summary>
internal sealed class FakeAws : HttpClientFactory
{
    public ConcurrentQueue<AwsRequest> Requests { get; } = new();

    /// <summary>How long the credentials last.</summary>
    public TimeSpan Lifetime { get; set; } = TimeSpan.FromHours(1);

    public override HttpClient CreateHttpClient(IClientConfig clientConfig) => new(new Handler(this));

    public override bool UseSDKHttpClientCaching(IClientConfig clientConfig) => false;

    public (HttpStatusCode Status, string Body) Answer(Uri address, string authorization, string body)
    {
        var form = HttpUtility.ParseQueryString(body);
        var signer = authorization.Split("Credential=") is [_, var scope] ? scope.Split('/')[0] : null;
        Requests.Enqueue(
            new AwsRequest(address.ToString(), signer, form["RoleArn"], form["WebIdentityToken"] ?? form["ExternalId"])
        );
        if (form["Action"] is not { } action || form["RoleArn"] == "forbidden")
            return (
                HttpStatusCode.Forbidden,
                $"<ErrorResponse><Error><Code>AccessDenied</Code><Message>{form["WebIdentityToken"]}</Message></Error></ErrorResponse>"
            );
        var end = (DateTime.UtcNow + Lifetime).ToString("s", CultureInfo.InvariantCulture);
        return (
            HttpStatusCode.OK,
            $"<{action}Response><{action}Result><Credentials><AccessKeyId>key-of-{form["RoleArn"]}</AccessKeyId>"
                + $"<SecretAccessKey>role-secret</SecretAccessKey><SessionToken>role-session</SessionToken><Expiration>{end}Z</Expiration>"
                + $"</Credentials></{action}Result></{action}Response>"
        );
    }

    private sealed class Handler(FakeAws aws) : HttpMessageHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var authorization = request.Headers.NonValidated.TryGetValues("Authorization", out var values)
                ? values.ToString()
                : "";
            var (status, body) = aws.Answer(
                request.RequestUri!,
                authorization,
                request.Content is null ? "" : await request.Content.ReadAsStringAsync(cancellationToken)
            );
            return new HttpResponseMessage(status) { Content = new StringContent(body) };
        }
    }
}

/// <summary>A recorded request. <c>Proof</c> is its web identity token or its external ID.</summary>
internal sealed record AwsRequest(string Address, string? Signer, string? Role, string? Proof);
