using Google.Protobuf;

namespace KvStore.Interop.Tests;

/// <summary>
/// The answers of etcd and KvStore. Each gives a response, or an error as "code: text" (empty on success).
/// </summary>
internal sealed record TwinAnswer(IMessage?[] Responses, string[] Errors)
{
    /// <summary>Whether both servers accepted the request.</summary>
    public bool IsGranted => Responses[0] is not null && Responses[1] is not null;
}
