using Google.Protobuf;

namespace KvStore.Interop.Tests;

/// <summary>A randomly generated unary gRPC request, which is sent to both etcd and KvStore.</summary>
internal sealed record RandomRequest(string Path, IMessage Message, MessageParser Response);
