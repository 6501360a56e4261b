using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Stands in for the peer transport until that exists: the transport needs IDs that the node knows only after reading
/// its data. The stand-in remembers added and removed peers, and drops messages, as the interface allows.
/// </summary>
internal sealed class LatePeerNetwork : IPeerNetwork
{
    // Removed members, kept until the transport is attached: a restarted node reports them only once, before the
    // transport exists (C1 in docs/internals/testing/failures.md).
    private readonly HashSet<MemberId> _removedEarly = [];

    private readonly Lock _lock = new();
    private readonly Dictionary<MemberId, IReadOnlyList<string>> _early = [];
    private IPeerNetwork? _network;

    public void Attach(IPeerNetwork network)
    {
        lock (_lock)
        {
            foreach (var (member, urls) in _early)
                network.SetPeer(member, urls);
            foreach (var member in _removedEarly)
                network.RemovePeer(member);
            _early.Clear();
            _removedEarly.Clear();
            Volatile.Write(ref _network, network);
        }
    }

    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame) =>
        Volatile.Read(ref _network) is { } network && network.TrySend(to, channel, frame);

    public int FrameBytesMax(MemberId member) =>
        Volatile.Read(ref _network)?.FrameBytesMax(member) ?? RequestSizes.FrameBytesMax;

    public PeerFeatures FeaturesOf(MemberId member) =>
        Volatile.Read(ref _network)?.FeaturesOf(member) ?? PeerFeatures.None;

    public int PriorityOf(MemberId member) => Volatile.Read(ref _network)?.PriorityOf(member) ?? LeaderPriority.Default;

    public void SetPeer(MemberId member, IReadOnlyList<string> urls)
    {
        lock (_lock)
        {
            if (_network is { } network)
            {
                network.SetPeer(member, urls);
                return;
            }

            _early[member] = urls;
            _removedEarly.Remove(member);
        }
    }

    public void RemovePeer(MemberId member)
    {
        lock (_lock)
        {
            if (_network is { } network)
            {
                network.RemovePeer(member);
                return;
            }

            _early.Remove(member);
            _removedEarly.Add(member);
        }
    }
}
