using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// A gRPC client for one of the two compared servers. It uses one connection, so that requests stay in order.
/// </summary>
internal sealed class Peer(string endpoint) : IDisposable
{
    private static readonly CallOptions _once = new() { Repeat = RepeatRule.Never, Timeout = TimeSpan.FromSeconds(30) };

    public GrpcChannel Channel { get; } = new("http://" + endpoint);

    /// <summary>Returns the server's response, or the error status if the call failed.</summary>
    /// <param name="request">The request to send.</param>
    /// <param name="token">The caller's token; null for an anonymous call.</param>
    public async Task<(IMessage? Response, string Error)> AskAsync(RandomRequest request, string? token = null)
    {
        var headers = token is null ? Metadata.Empty : new Metadata();
        if (token is not null)
            headers.Add("token", token);
        try
        {
            if (request.Message is LeaseKeepAliveRequest keepAlive)
                return (await KeepAliveAsync(keepAlive, _once with { Headers = headers }), "");
            var bytes = await Channel.UnaryAsync(
                request.Path,
                request.Message.ToByteArray(),
                _once with
                {
                    Headers = headers,
                }
            );
            return (request.Response.ParseFrom(bytes.Span.ToArray()), "");
        }
        catch (GrpcException exception)
        {
            return (null, $"{exception.Status.Code}: {exception.Status.Message}");
        }
    }

    /// <summary>Sends one keep-alive on a new stream, and returns the answer.</summary>
    private async Task<IMessage> KeepAliveAsync(LeaseKeepAliveRequest request, CallOptions options)
    {
        using var stop = new CancellationTokenSource();
        using var call = Channel.Duplex<LeaseKeepAliveRequest, LeaseKeepAliveResponse>(
            GrpcPaths.LeaseKeepAlive,
            LeaseKeepAliveResponse.Parser,
            options,
            stop.Token
        );
        await call.WriteAsync(request);
        (await call.MoveNextAsync()).Should().BeTrue("a keep-alive is answered or refused");
        var answer = call.Current;
        await stop.CancelAsync();
        return answer;
    }

    public void Dispose() => Channel.Dispose();
}
