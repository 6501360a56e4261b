using System.Buffers.Binary;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;

namespace KvStore.Simulation;

/// <summary>
/// The peer transport of one process. Like the real one, it dials addresses, and carries frames only on streams that
/// the receiver's <see cref="SimulatedGate"/> has admitted. The frames travel through the
/// <see cref="SimulatedNetwork"/>, with all its faults.
/// </summary>
internal sealed class PeerStreams : IPeerNetwork, IPeerInbox
{
    /// <summary>Each frame begins with the ID of its stream, and a byte that is 1 if its sender leads.</summary>
    private const int HeadBytes = sizeof(ulong) + 1;

    // The redial and probe intervals match the real transport's.
    private static readonly TimeSpan _redialMax = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _probeInterval = TimeSpan.FromSeconds(4);

    private static readonly TimeSpan _handshakeDelayMax = TimeSpan.FromMilliseconds(20);

    private readonly SimulatedServer _server;
    private readonly IPeerNetwork _wire;
    private readonly List<Link> _links = [];
    private readonly Dictionary<ulong, MemberId> _accepted = [];
    private readonly HashSet<MemberId> _heard = [];
    private readonly HashSet<MemberId> _removed = [];
    private KvNode _node = null!;
    private SimulatedGate _gate = null!;

    public PeerStreams(SimulatedServer server)
    {
        _server = server;
        _wire = Datacenter.Network.LinkOf(Process);
        foreach (var machine in Datacenter.Machines)
            _wire.SetPeer(machine.Address, machine.PeerUrls);
    }

    private SimulatedProcess Process => _server.Process;

    private Datacenter Datacenter => _server.Datacenter;

    private SimulatedWorld World => Process.World;

    public void Start(KvNode node, SimulatedGate gate)
    {
        _node = node;
        _gate = gate;
        Datacenter.Network.Connect(Process, this);
    }

    public void OnTick()
    {
        foreach (var link in _links)
        {
            if (link.Receiver is { } receiver && !receiver.Carries(link.Stream) && CanTalkTo(link.Machine))
                Close(link);
            if (World.Now >= link.Due)
                Dial(link);
        }
    }

    public void ProbeAll() => _links.ForEach(Dial);

    /// <summary>The server at the other end of the open stream to a peer; null if no stream is open.</summary>
    public SimulatedServer? ServerAt(MemberId peer) =>
        LinkTo(peer)?.Receiver is { Process.IsAlive: true } receiver ? receiver._server : null;

    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        if (LinkTo(to) is not { Receiver: not null } link)
            return false;
        var bytes = new byte[HeadBytes + frame.Length];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, link.Stream);
        bytes[sizeof(ulong)] = _node.Status.IsLeader ? (byte)1 : (byte)0;
        frame.Span.CopyTo(bytes.AsSpan(HeadBytes));
        return _wire.TrySend(link.Machine.Address, channel, bytes);
    }

    public PeerFeatures FeaturesOf(MemberId member) => _heard.Contains(member) ? PeerFeatures.All : PeerFeatures.None;

    public void SetPeer(MemberId member, IReadOnlyList<string> urls)
    {
        _removed.Remove(member);
        if (LinkTo(member) is null)
            _links.Add(new Link(member, Datacenter.At(urls)));
    }

    public void RemovePeer(MemberId member)
    {
        _removed.Add(member);
        _heard.Remove(member);
        _links.RemoveAll(link => link.Peer == member);
    }

    public bool TryReceive(MemberId from, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        var stream = BinaryPrimitives.ReadUInt64LittleEndian(frame.Span);
        if (!_accepted.TryGetValue(stream, out var sender) || _removed.Contains(sender))
            return true;
        if (frame.Span[sizeof(ulong)] != 0)
            _server.Host.OnFrameOfLeader(sender);
        return _node.TryReceive(sender, channel, frame[HeadBytes..]);
    }

    public void OnUnreachable(MemberId member)
    {
        foreach (var link in _links.Where(link => link.Machine.Address == member))
            _node.OnUnreachable(link.Peer);
    }

    private Link? LinkTo(MemberId peer)
    {
        foreach (var link in _links)
        {
            if (link.Peer == peer)
                return link;
        }

        return null;
    }

    private bool Carries(ulong stream) => Process.IsAlive && !_removed.Contains(_accepted[stream]);

    private bool CanTalkTo(Machine other) => Datacenter.CanTalk(_server.Machine, other);

    private void Close(Link link)
    {
        link.Receiver = null;
        link.Due = World.Now;
        _node.OnUnreachable(link.Peer);
    }

    /// <summary>
    /// Opens a stream to a peer. If a stream is open already, the same handshake serves as a periodic probe.
    /// </summary>
    private void Dial(Link link)
    {
        link.Due = World.Now + (link.Receiver is null ? World.Between(TimeSpan.Zero, _redialMax) : _probeInterval);
        if (!CanTalkTo(link.Machine) || link.Machine.Server is not { IsUp: true, Streams: { } receiver })
            return;
        var handshake = new Handshake(_node.Status.Cluster, _node.Status.Self, link.Peer, _gate.Introduce());
        receiver.Process.After(World.Between(TimeSpan.Zero, _handshakeDelayMax), () =>
        {
            var answer = receiver.Answer(handshake, _server);
            var introduction = answer == PeerRefusal.WrongDirectory ? receiver._gate.Introduce() : null;
            var delay = World.Between(TimeSpan.Zero, _handshakeDelayMax);
            Process.After(delay, () => OnAnswer(link, receiver, answer, introduction));
        });
    }

    private PeerRefusal Answer(Handshake handshake, SimulatedServer sender)
    {
        var answer = Admit(handshake, sender.Machine);
        _server.Host.OnHandshake(sender, answer);
        if (answer != PeerRefusal.None)
            return answer;
        SetPeer(handshake.From, sender.Machine.PeerUrls);
        _heard.Add(handshake.From);
        return answer;
    }

    private PeerRefusal Admit(Handshake handshake, Machine sender)
    {
        var status = _node.Status;
        if (handshake.Cluster != status.Cluster)
            return PeerRefusal.OtherCluster;
        if (handshake.To != status.Self)
            return PeerRefusal.OtherMember;
        var answer = _gate.Admit(handshake, sender);
        if (answer != PeerRefusal.None)
            return answer;
        var isLeaving = handshake.From != status.Leader && status.RemovedMembers.Contains(handshake.From);
        return _removed.Contains(handshake.From) || isLeaving ? PeerRefusal.Removed : PeerRefusal.None;
    }

    private void OnAnswer(Link link, PeerStreams receiver, PeerRefusal answer, Introduction? introduction)
    {
        if (link.Receiver is not null)
            return;
        _gate.OnAnswer(link.Peer, link.Machine, answer, introduction);
        if (answer != PeerRefusal.None)
        {
            _node.OnUnreachable(link.Peer);
            return;
        }

        link.Receiver = receiver;
        link.Stream = World.Chance.NextUInt64();
        link.Due = World.Now + _probeInterval;
        receiver._accepted[link.Stream] = _node.Status.Self;
    }

    private sealed class Link(MemberId peer, Machine machine)
    {
        public MemberId Peer => peer;

        public Machine Machine => machine;

        /// <summary>The other end of the open stream; null if no stream is open.</summary>
        public PeerStreams? Receiver { get; set; }

        public ulong Stream { get; set; }

        /// <summary>When to dial or probe next.</summary>
        public Instant Due { get; set; }
    }
}
