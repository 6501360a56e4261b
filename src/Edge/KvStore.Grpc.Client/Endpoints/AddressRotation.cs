using System.Collections.Concurrent;
using System.Net;

namespace KvStore.Grpc.Client;

/// <summary>
/// Counts the connections to each name, so that each one begins with another of the name's addresses. Thread-safe.
/// </summary>
internal sealed class AddressRotation
{
    private readonly ConcurrentDictionary<DnsEndPoint, uint> _turns = new();

    /// <summary>Zero for the first connection.</summary>
    public uint Next(DnsEndPoint name) => _turns.AddOrUpdate(name, 0, static (_, turn) => turn + 1);
}
