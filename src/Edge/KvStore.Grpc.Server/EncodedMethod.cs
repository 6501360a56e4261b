using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;

namespace KvStore.Grpc.Server;

/// <summary>Defines gRPC methods whose answers, and optionally requests, stay encoded as bytes.</summary>
public static class EncodedMethod
{
    public static Method<EncodedRequest, EncodedAnswer> Of(RpcMethod method) => Of(method, EncodedRequest.Marshaller);

    public static Method<EncodedRequest, EncodedAnswer> Of(ServiceDescriptor service, string name) =>
        Of(RpcMethod.From(service.FindMethodByName(name)));

    /// <summary>Requests are parsed into generated messages; answers stay encoded.</summary>
    public static Method<TRequest, EncodedAnswer> Of<TRequest>(
        ServiceDescriptor service,
        string name,
        MessageParser<TRequest> requests
    )
        where TRequest : class, IMessage<TRequest> =>
        Of(
            RpcMethod.From(service.FindMethodByName(name)),
            Marshallers.Create(
                static (TRequest _, SerializationContext _) =>
                    throw new NotSupportedException("requests can only be read"),
                context => requests.ParseFrom(context.PayloadAsReadOnlySequence())
            )
        );

    private static Method<TRequest, EncodedAnswer> Of<TRequest>(RpcMethod method, Marshaller<TRequest> requests) =>
        new(
            method.Shape switch
            {
                RpcShape.Unary => MethodType.Unary,
                RpcShape.ServerStreaming => MethodType.ServerStreaming,
                RpcShape.ClientStreaming => MethodType.ClientStreaming,
                _ => MethodType.DuplexStreaming,
            },
            method.Service,
            method.Name,
            requests,
            EncodedAnswer.Marshaller
        );
}
