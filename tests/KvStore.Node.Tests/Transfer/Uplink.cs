using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node.Tests;

/// <summary>
/// A member's outgoing link. All its frames wait in one queue, as on a slow link with a large buffer.
/// </summary>
internal sealed class Uplink(TestMember member, IPeerNetwork network) : IPeerNetwork
{
    private Instant _freeAt;

    public double BytesPerSecond { get; set; } = double.PositiveInfinity;

    /// <summary>The time that a frame travels after it has left the queue.</summary>
    public TimeSpan Delay { get; set; }

    /// <summary>If set, only the frames to this member are delayed.</summary>
    public MemberId? SlowOnlyTo { get; set; }

    public Func<MemberId, PeerChannel, bool> Drops { get; set; } = static (_, _) => false;

    public List<(MemberId To, PeerChannel Channel, ReadOnlyMemory<byte> Frame)> Sent { get; } = [];

    public long SnapshotBytes { get; private set; }

    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        Sent.Add((to, channel, frame));
        SnapshotBytes += channel == PeerChannel.Snapshot ? frame.Length : 0;
        if (Drops(to, channel))
            return true;
        if (SlowOnlyTo is { } slow && to != slow)
            return network.TrySend(to, channel, frame);
        var now = member.Process.World.Now;
        _freeAt = (_freeAt > now ? _freeAt : now) + TimeSpan.FromSeconds(frame.Length / BytesPerSecond);
        member.Process.After(_freeAt - now + Delay, () => network.TrySend(to, channel, frame));
        return true;
    }

    public PeerFeatures FeaturesOf(MemberId peer) => network.FeaturesOf(peer);

    public void SetPeer(MemberId peer, IReadOnlyList<string> urls) => network.SetPeer(peer, urls);

    public void RemovePeer(MemberId peer) => network.RemovePeer(peer);
}
