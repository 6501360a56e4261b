using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace KvStore.Archive.Tests;

/// <summary>
/// A fake S3 server on loopback, for responses that MinIO never gives. It serves one request per connection.
/// </summary>
internal sealed class FakeBucket : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly Func<BucketRequest, BucketAnswer> _answer;
    private readonly X509Certificate2? _certificate;

    public FakeBucket(Func<BucketRequest, BucketAnswer> answer, X509Certificate2? certificate = null)
    {
        (_answer, _certificate) = (answer, certificate);
        _listener.Start();
        Url = $"s3://bucket/p?endpoint={(certificate is null ? "http" : "https")}://{_listener.LocalEndpoint}";
        _ = Task.Run(AcceptAsync);
    }

    public string Url { get; }

    public ConcurrentQueue<BucketRequest> Requests { get; } = new();

    public void Dispose() => _listener.Dispose();

    private async Task AcceptAsync()
    {
        while (true)
        {
            try
            {
                using var connection = await _listener.AcceptTcpClientAsync();
                await using var tls = new SslStream(connection.GetStream());
                if (_certificate is not null)
                    await tls.AuthenticateAsServerAsync(_certificate);
                await ServeAsync(_certificate is null ? connection.GetStream() : tls);
            }
            catch (Exception left) when (left is IOException or AuthenticationException)
            {
                // The client does not trust the certificate.
            }
            catch (Exception ended) when (ended is SocketException or InvalidOperationException)
            {
                return;
            }
        }
    }

    private async Task ServeAsync(Stream stream)
    {
        using var reader = new StreamReader(
            stream,
            Encoding.Latin1,
            detectEncodingFromByteOrderMarks: false,
            leaveOpen: true
        );
        var headers = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        if (await reader.ReadLineAsync() is null)
            return;
        while ((await reader.ReadLineAsync())?.Split(": ", 2) is [var name, var value])
            headers[name] = value;
        if (headers.ContainsKey("Expect"))
            await stream.WriteAsync("HTTP/1.1 100 Continue\r\n\r\n"u8.ToArray());
        var body = new char[int.Parse(headers.GetValueOrDefault("Content-Length", "0"), CultureInfo.InvariantCulture)];
        if (body.Length > 0)
            await reader.ReadBlockAsync(body);
        var request = new BucketRequest(headers, new string(body));
        Requests.Enqueue(request);
        var answer = _answer(request);
        var (status, text, type) = answer;
        var tag = answer.ETag is null ? "" : $"ETag: {answer.ETag}\r\n";
        await stream.WriteAsync(
            Encoding.Latin1.GetBytes(
                string.Create(
                    CultureInfo.InvariantCulture,
                    $"HTTP/1.1 {status} Answer\r\nConnection: close\r\n{tag}Content-Type: {type}\r\nContent-Length: {text.Length}\r\n\r\n{text}"
                )
            )
        );
    }
}

internal sealed record BucketRequest(Dictionary<string, string> Headers, string Body);

internal sealed record BucketAnswer(int Status, string Body, string Type = "application/xml")
{
    public static BucketAnswer EmptyList { get; } =
        new(200, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");

    public string? ETag { get; init; }

    public static BucketAnswer Error(int status, string code, string message) =>
        new(status, $"<Error><Code>{code}</Code><Message>{WebUtility.HtmlEncode(message)}</Message></Error>");
}
