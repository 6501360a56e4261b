using Google.Protobuf;
using KvStore.Grpc;

namespace KvStore.Client;

/// <summary>A refusal without effect by a busy member or a rate limit, and how long its call has taken.</summary>
internal readonly record struct BusyRefusal(GrpcException Failure, IMessage Request, TimeSpan Waited);
