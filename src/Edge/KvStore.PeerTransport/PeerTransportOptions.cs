using System.Net;
using KvStore.Grpc.Client;
using KvStore.Platform;
using KvStore.Primitives;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.PeerTransport;

/// <summary>The identity of this member, and the limits for frames that wait for a peer.</summary>
public sealed record PeerTransportOptions
{
    public required ClusterId Cluster { get; init; }

    public required MemberId Self { get; init; }

    /// <summary>
    /// Our own peer URLs. They are sent to members that do not know this one yet, because it was just added as a
    /// learner.
    /// </summary>
    public IReadOnlyList<string> SelfUrls { get; init; } = [];

    /// <summary>This member's memory budget, which it tells its peers.</summary>
    public long? MemoryBytes { get; init; }

    /// <summary>This member's <see cref="LeaderPriority"/>, which it tells its peers.</summary>
    public int Priority { get; init; } = LeaderPriority.Default;

    /// <summary>True if this member only waits for a store, which it tells its peers.</summary>
    public bool IsStoreless { get; init; }

    /// <summary>Decides which peers to accept. Null accepts every peer with the right IDs.</summary>
    public IPeerGate? Gate { get; init; }

    /// <summary>The local address for connections; null lets the system choose.</summary>
    public IPAddress? LocalAddress { get; init; }

    /// <summary>Certificates for https URLs: our own, and the CAs for those of peers.</summary>
    public TlsClientOptions? Tls { get; init; }

    /// <summary>
    /// Maximum number of peers that we connect to because they connected first. A cluster usually has at most seven
    /// members. Without a limit, unknown clients could make us open any number of connections.
    /// </summary>
    public int PeersMax { get; init; } = 64;

    /// <summary>
    /// Maximum frame size that this member accepts, which it sends to its peers. A log frame contains up to 1 MiB of
    /// entries, or a single larger entry. Memory is allocated for received data, not for the announced length.
    /// </summary>
    public int FrameBytesMax { get; init; } = RequestSizes.FrameBytesMax;

    /// <summary>
    /// Maximum size of waiting control frames. Heartbeats and votes have some hundred bytes, and old ones are useless.
    /// </summary>
    public long ControlQueueBytesMax { get; init; } = 256 * 1024;

    /// <summary>
    /// Maximum size of waiting log frames: some appends of 1 MiB each. Raft's own limit for bytes in flight should be
    /// lower.
    /// </summary>
    public long LogQueueBytesMax { get; init; } = 64 * 1024 * 1024;

    /// <summary>
    /// Maximum size of waiting snapshot frames. It is small, because the sender waits for free space, so more would
    /// only use memory.
    /// </summary>
    public long SnapshotQueueBytesMax { get; init; } = 4 * 1024 * 1024;

    /// <summary>
    /// Small frames are joined into one write up to this size. It saves system calls without a noticeable delay.
    /// </summary>
    public int BatchBytes { get; init; } = 64 * 1024;

    /// <summary>
    /// The thread that queues a frame writes up to this many bytes itself instead of waking another thread. Copying or
    /// encrypting that much takes about as long as the wake-up.
    /// </summary>
    public int LaneBytesMax { get; init; } = 16 * 1024;

    /// <summary>
    /// Maximum request size of a call to another member (etcd #22147). Calls contain only some names and numbers.
    /// </summary>
    public int CallBytesMax { get; init; } = 1024 * 1024;

    /// <summary>
    /// Maximum size of the answer to a call. A follower passes the leader's answer on to its client, and a lease can
    /// have many long keys.
    /// </summary>
    public int AnswerBytesMax { get; init; } = RequestSizes.AnswerBytesMax;

    /// <summary>Time limit for connecting and being accepted.</summary>
    public TimeSpan ConnectTimeout { get; init; } = GrpcChannelOptions.ConnectTimeoutDefault;

    /// <summary>
    /// If one step of connecting takes this long, the peer counts as unreachable and is asked to call back, and a
    /// further attempt starts beside the slow one.
    /// </summary>
    public TimeSpan RedialAfter { get; init; } = TimeSpan.FromSeconds(2);

    /// <summary>The backoff after the first failure to connect. It matches the rate at which etcd redials.</summary>
    public TimeSpan ReconnectFirst { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Maximum backoff: about an election timeout, so that a returning member is connected in time to vote.
    /// </summary>
    public TimeSpan ReconnectMax { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Send a ping when nothing arrived for this long, and close the connection if it stays unanswered for as long. So
    /// a cut cable is noticed within ten seconds.
    /// </summary>
    public TimeSpan KeepAlive { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How often the round trip to each peer is measured, and how often a peer that had to call back is dialled again.
    /// </summary>
    public TimeSpan ProbeInterval { get; init; } = TimeSpan.FromSeconds(4);

    /// <summary>
    /// Cancelled when the member begins to stop. It then makes no call-backs, or peers would report its closed port as
    /// a fault.
    /// </summary>
    public CancellationToken Stopping { get; init; }

    /// <summary>Seed for the backoff's jitter; random in production.</summary>
    public ulong Seed { get; init; } = 1;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Gets etcd's lines where etcd has one, because alerts search for them. Any thread.</summary>
    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Describes a peer in the log.</summary>
    public Func<MemberId, string> NameOf { get; init; } = static peer => peer.ToString();

    internal long QueueBytesMax(PeerChannel channel) =>
        channel switch
        {
            PeerChannel.Control => ControlQueueBytesMax,
            PeerChannel.Log => LogQueueBytesMax,
            _ => SnapshotQueueBytesMax,
        };
}
