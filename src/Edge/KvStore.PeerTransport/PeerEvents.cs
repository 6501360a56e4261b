using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>Callbacks of the transport, for metrics. Any thread; must be quick and must not throw.</summary>
public sealed record PeerEvents
{
    /// <summary>A peer accepted a stream.</summary>
    public Action<MemberId, PeerChannel>? OnConnected { get; init; }

    /// <summary>A stream to a peer was lost. Not repeated while further attempts fail.</summary>
    public Action<MemberId, PeerChannel>? OnDisconnected { get; init; }

    public Action<MemberId, TimeSpan>? OnRoundTrip { get; init; }
}
