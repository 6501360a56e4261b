namespace KvStore.Interop.Tests;

/// <summary>The gRPC and JSON clients for a member of etcd (index 0) and for the matching member of KvStore.</summary>
internal sealed class ServerPair(string expected, string actual) : IDisposable
{
    public Peer[] Grpc { get; } = [new(expected), new(actual)];

    public JsonPeer[] Json { get; } = [new(expected), new(actual)];

    public void Dispose()
    {
        foreach (var peer in Grpc)
            peer.Dispose();
        foreach (var peer in Json)
            peer.Dispose();
    }
}
