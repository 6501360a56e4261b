namespace KvStore.Grpc.Client;

internal enum DialStep
{
    Preparation,
    Lookup,
    Connect,
    Handshake,
    FirstAnswer,
}
