using System.Net;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.PeerTransport;

/// <summary>Callbacks of the transport, for logs and metrics. Any thread; must be quick and must not throw.</summary>
public sealed record PeerEvents
{
    /// <summary>A peer accepted a stream.</summary>
    public Action<MemberId, PeerChannel>? OnConnected { get; init; }

    /// <summary>A stream to a peer was lost, with the reason. Not repeated while further attempts fail.</summary>
    public Action<MemberId, PeerChannel, string>? OnDisconnected { get; init; }

    /// <summary>
    /// No stream to a peer could be opened, with the reason. Repeated when the reason changes, or after a successful
    /// connection.
    /// </summary>
    public Action<MemberId, string>? OnUnreachable { get; init; }

    /// <summary>
    /// Called when a peer refuses a stream of this member, and again when the reason changes.
    /// </summary>
    public Action<MemberId, PeerAnswer>? OnRefusedByPeer { get; init; }

    /// <summary>We refused a connection: its address, the member ID that it sent, and the reason.</summary>
    public Action<EndPoint?, MemberId, PeerAnswer>? OnRefused { get; init; }

    /// <summary>
    /// Called when a peer answers only over connections that it opens itself, with the reason why dialling it fails.
    /// </summary>
    public Action<MemberId, string>? OnOneWay { get; init; }

    /// <summary>After <see cref="OnOneWay"/>: the peer can be reached at its URLs again.</summary>
    public Action<MemberId>? OnTwoWay { get; init; }

    /// <summary>A peer says that it cannot connect to this member.</summary>
    public Action<MemberId>? OnOwnUrlUnreachable { get; init; }

    public Action<MemberId, TimeSpan>? OnRoundTrip { get; init; }

    /// <summary>A peer's clock and this member's are too far apart. Repeated while that lasts.</summary>
    public Action<MemberId, TimeSpan>? OnClockDrift { get; init; }
}
