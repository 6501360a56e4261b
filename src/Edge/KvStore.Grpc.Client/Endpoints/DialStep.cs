namespace KvStore.Grpc.Client;

/// <summary>The steps of an attempt to connect, in their order.</summary>
internal enum DialStep
{
    Preparation,
    Lookup,
    Connect,
    Handshake,
    FirstAnswer,
}
