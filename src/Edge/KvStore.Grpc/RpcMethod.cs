using System.ComponentModel;
using Google.Protobuf.Reflection;

namespace KvStore.Grpc;

/// <summary>
/// A gRPC method: the full name of its service, its own name and its shape. The path is the value of `:path`.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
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

    /// <summary>
    /// Splits a request path at its last slash. False if there is no slash after the first character.
    /// </summary>
    public static bool TrySplit(string path, out string service, out string method)
    {
        var name = path.StartsWith('/') ? path.AsSpan(1) : path;
        var slash = name.LastIndexOf('/');
        service = slash < 0 ? "" : name[..slash].ToString();
        method = slash < 0 ? "" : name[(slash + 1)..].ToString();
        return slash >= 0;
    }
}

/// <summary>Whether the client and the server send one message or a stream.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public enum RpcShape
{
    Unary,
    ServerStreaming,
    ClientStreaming,
    Duplex,
}
