using KvStore.Grpc;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;
using ServerCallContext = Grpc.Core.ServerCallContext;
using ServerServiceDefinition = Grpc.Core.ServerServiceDefinition;

namespace KvStore.PeerTransport;

/// <summary>
/// Answers on the peer port of a process that has no data, or is fenced. It answers one kind of call, and refuses all
/// other calls and all streams as a member that is down would. Any thread.
/// </summary>
/// <param name="method">The call that is answered.</param>
/// <param name="answer">Makes the answer to that call.</param>
/// <param name="onDialled">Gets the handshake of each member that tries to connect. Such a member has data.</param>
public sealed class EmptyPeer(string method, Func<byte[]> answer, Action<PeerHandshake> onDialled)
{
    private static readonly PeerAnswer _refusal = PeerAnswer.Fail(
        StatusCode.Unavailable,
        "the process at this address has no data or is fenced, and waits; see its log"
    );

    public void Register(GrpcServiceTable table) =>
        table.MapGrpcService([PeerMethods.Call, PeerMethods.Probe], () => [Bind()]);

    /// <summary>Handles the requests that are no gRPC calls.</summary>
    public Task RefuseStreamAsync(HttpContext http)
    {
        Notice(name => http.Request.Headers[name].FirstOrDefault());
        PeerReceiver.Refuse(http, _refusal);
        return Task.CompletedTask;
    }

    private ServerServiceDefinition Bind() =>
        ServerServiceDefinition
            .CreateBuilder()
            .AddMethod(EncodedMethod.Of(PeerMethods.Call), AnswerAsync)
            .AddMethod(EncodedMethod.Of(PeerMethods.Probe), AnswerAsync)
            .Build();

    private Task<EncodedAnswer> AnswerAsync(EncodedRequest request, ServerCallContext context)
    {
        var call = GrpcCall.Of(context);
        Notice(call.Header);
        return call.Header(PeerHandshake.MethodHeader) == method
            ? Task.FromResult(new EncodedAnswer { Body = answer() })
            : Task.FromException<EncodedAnswer>(new GrpcException(_refusal.Status));
    }

    private void Notice(Func<string, string?> header)
    {
        if (PeerHandshake.Read(header) is { } handshake)
            onDialled(handshake);
    }
}
