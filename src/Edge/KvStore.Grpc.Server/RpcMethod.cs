using Google.Protobuf.Reflection;

namespace KvStore.Grpc.Server;

/// <summary>
/// A gRPC method: the full name of its service, its own name and its shape. The path is the value of `:path`.
/// </summary>
public sealed record RpcMethod(string Service, string Name, RpcShape Shape)
{
    public string Path { get; } = $"/{Service}/{Name}";

    /// <summary>Creates a method from its protobuf descriptor, so that no method of a service is forgotten.</summary>
    public static RpcMethod From(MethodDescriptor descriptor) =>
        new(
            descriptor.Service.FullName,
            descriptor.Name,
            (descriptor.IsClientStreaming, descriptor.IsServerStreaming) switch
            {
                (false, false) => RpcShape.Unary,
                (false, true) => RpcShape.ServerStreaming,
                (true, false) => RpcShape.ClientStreaming,
                (true, true) => RpcShape.Duplex,
            }
        );
}

/// <summary>Whether the client and the server send one message or a stream.</summary>
public enum RpcShape
{
    Unary,
    ServerStreaming,
    ClientStreaming,
    Duplex,
}
