using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Grpc.Testing;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Tops;

namespace KvStore.Ctl.Tests;

/// <summary>A server whose unary methods a test provides, so that a small test can act like a large store.</summary>
internal static class StubMember
{
    /// <summary>Passes the name of the method, the request and the call's token to `answer`.</summary>
    public static Task<GrpcHost> StartAsync(Func<string, byte[], CancellationToken, Task<IMessage>> answer)
    {
        RpcMethod[] methods =
        [
            .. RpcReflection
                .Descriptor.Services.Concat(TopReflection.Descriptor.Services)
                .SelectMany(static service => service.Methods)
                .Where(static method => !method.IsServerStreaming)
                .Select(RpcMethod.From),
        ];
        return GrpcHost.StartAsync(table => table.MapGrpcService(methods, () => methods.Select(Bind)));

        ServerServiceDefinition Bind(RpcMethod method)
        {
            var name = method.Path.Split('/')[^1];
            return ServerServiceDefinition.CreateBuilder().AddMethod(EncodedMethod.Of(method), AnswerAsync).Build();

            async Task<EncodedAnswer> AnswerAsync(EncodedRequest request, ServerCallContext context)
            {
                var message = await answer(name, request.Bytes.ToArray(), context.CancellationToken);
                return new EncodedAnswer { Body = message.ToByteArray() };
            }
        }
    }

    /// <summary>Never answers, like a frozen member.</summary>
    public static Task<IMessage> HangAsync(CancellationToken ended) =>
        new TaskCompletionSource<IMessage>().Task.WaitAsync(ended);
}
