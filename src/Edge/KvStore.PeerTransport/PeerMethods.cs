using KvStore.Grpc.Server;
using KvStore.Platform;

namespace KvStore.PeerTransport;

/// <summary>
/// The gRPC methods between members. Their messages are plain bytes without a .proto: Node's PeerCodec defines the
/// frames, and the callers define the bodies of calls.
/// </summary>
internal static class PeerMethods
{
    private const string Service = PeerCallNames.Service;

    /// <summary>
    /// The path for opening a stream. The connection is upgraded and then carries the <see cref="PeerFrames"/> of one
    /// channel in one direction. The receiver sends nothing back except, possibly, a <see cref="PeerGoAway"/>. Normally
    /// the member that dials sends; with <see cref="CallBacks"/>, it receives.
    /// </summary>
    public const string StreamPath = "/" + Service + "/Stream";

    public const string StreamProtocol = "kvstore-peer";

    /// <summary>A request to another member. The `kv-method` header selects its handler.</summary>
    public static readonly RpcMethod Call = new(Service, PeerCallNames.Call, RpcShape.Unary);

    /// <summary>An empty call that measures the round trip.</summary>
    public static readonly RpcMethod Probe = new(Service, "Probe", RpcShape.Unary);
}
