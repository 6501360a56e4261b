using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Stands in for the peer transport until that exists: the transport needs IDs that the node knows only after reading
/// its data. The stand-in remembers added and removed peers, and drops messages, as the interface allows.
/// </summary>
internal sealed class LatePeerNetwork : IPeerNetwork
{
    // The last change of each peer. Removals are kept too: a restarted node reports them only once, before the
    // transport exists (C1 in docs/internals/testing/failures.md).
    private readonly Dictionary<MemberId, Action<IPeerNetwork>> _early = [];

    private readonly Lock _lock = new();
    private IPeerNetwork? _network;

    public void Attach(IPeerNetwork network)
    {
        lock (_lock)
        {
            foreach (var change in _early.Values)
                change(network);
            _early.Clear();
            Volatile.Write(ref _network, network);
        }
    }

    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame) =>
        Volatile.Read(ref _network) is { } network && network.TrySend(to, channel, frame);

    public PeerFeatures FeaturesOf(MemberId member) =>
        Volatile.Read(ref _network)?.FeaturesOf(member) ?? PeerFeatures.None;

    public int PriorityOf(MemberId member) => Volatile.Read(ref _network)?.PriorityOf(member) ?? LeaderPriority.Default;

    public void SetPeer(MemberId member, IReadOnlyList<string> urls) =>
        ApplyOrKeep(member, network => network.SetPeer(member, urls));

    public void RemovePeer(MemberId member) => ApplyOrKeep(member, network => network.RemovePeer(member));

    private void ApplyOrKeep(MemberId member, Action<IPeerNetwork> change)
    {
        lock (_lock)
        {
            if (_network is null)
                _early[member] = change;
            else
                change(_network);
        }
    }
}
