using System.Collections.Concurrent;
using System.Net;

namespace KvStore.Grpc.Client;

/// <summary>
/// Counts the connections to each name, so that each one begins with another of the name's addresses. Thread-safe.
/// </summary>
internal sealed class AddressRotation
{
    private readonly ConcurrentDictionary<DnsEndPoint, uint> _turns = new();

    /// <summary>Counts a new connection to this name, and returns the number of earlier connections to it.</summary>
    public uint Next(DnsEndPoint name) => _turns.AddOrUpdate(name, 0, static (_, turn) => turn + 1);
}
