namespace KvStore.Grpc.Client;

/// <summary>
/// A new connection: the stream for calls, and the stream of raw bytes below it. Without TLS they are the same.
/// </summary>
internal sealed record Dialed(Stream Stream, DialedStream Bytes);
