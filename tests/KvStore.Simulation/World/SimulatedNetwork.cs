using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// The network between the members: drops, duplicates, delays, reorders and damages frames, and is cut one way at a
/// time.
/// </summary>
public sealed class SimulatedNetwork
{
    /// <summary>How many times delivery to a full inbox is retried before the frame is dropped.</summary>
    private const int DeliveriesMax = 20;

    private readonly SimulatedWorld _world;
    private readonly SortedDictionary<MemberId, (SimulatedProcess Process, IPeerInbox Inbox)> _members = [];
    private readonly Dictionary<SimulatedProcess, Link> _links = [];
    private readonly HashSet<(MemberId From, MemberId To)> _cuts = [];
    private readonly Dictionary<(MemberId From, MemberId To, PeerChannel Channel), Instant> _lastArrival = [];
    private readonly SortedDictionary<MemberId, SlowLink> _slow = [];

    public SimulatedNetwork(SimulatedWorld world) => _world = world;

    public NetworkFaults Faults { get; set; } = NetworkFaults.None;

    public long Delivered { get; private set; }

    /// <summary>The largest frame that each member takes.</summary>
    public Func<MemberId, int> FrameBytesMax { get; set; } = static _ => RequestSizes.FrameBytesMax;

    /// <summary>The leader priority that each member announces.</summary>
    public Func<MemberId, int> Priorities { get; set; } = static _ => LeaderPriority.Default;

    /// <summary>The extra latency of each frame between two members.</summary>
    public Func<MemberId, MemberId, TimeSpan> Distance { get; set; } = static (_, _) => TimeSpan.Zero;

    /// <summary>Creates the interface through which a process sends frames.</summary>
    public IPeerNetwork LinkOf(SimulatedProcess process) => _links[process] = new Link(this, process);

    /// <summary>Delivers all further frames for the process's member to this inbox.</summary>
    public void Connect(SimulatedProcess process, IPeerInbox inbox) => _members[process.Member] = (process, inbox);

    /// <summary>Drops all frames from one member to another, in that direction only.</summary>
    public void Cut(MemberId from, MemberId to) => _cuts.Add((from, to));

    public bool IsCut(MemberId from, MemberId to) => _cuts.Contains((from, to));

    public void Heal() => _cuts.Clear();

    /// <summary>
    /// Limits the speed of entries and snapshots to a member. Heartbeats and votes are small, and have a connection of
    /// their own.
    /// </summary>
    public void SlowDown(MemberId to, long bytesPerSecond)
    {
        SpeedUp(to);
        _slow[to] = new SlowLink(_world, bytesPerSecond);
    }

    public void SpeedUp(MemberId to)
    {
        if (_slow.Remove(to, out var link))
            link.End();
    }

    /// <summary>Cuts one member off from some others, one way or both, or heals what is cut.</summary>
    public void CutSome(IEnumerable<MemberId> members, Prng chance)
    {
        if (chance.Chance(1, 3))
        {
            Heal();
            return;
        }

        MemberId[] all = [.. members];
        var one = all[chance.Below(all.Length)];
        var oneWay = chance.Chance(1, 2);
        var isDeaf = chance.Chance(1, 2);
        _world.Sometimes(oneWay ? "fault: cut one way" : "fault: cut both ways");
        foreach (var other in all)
        {
            if (other == one || chance.Chance(1, 3))
                continue;
            if (!oneWay || !isDeaf)
                Cut(one, other);
            if (!oneWay || isDeaf)
                Cut(other, one);
        }
    }

    private void Send(SimulatedProcess sender, MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        var chance = _world.Chance;
        if (_cuts.Contains((sender.Member, to)))
        {
            if (chance.Chance(Faults.CutsNoticedPerMille, 1000))
                TellUnreachable(sender, to);
            return;
        }

        if (chance.Chance(Faults.DroppedPerMille, 1000))
        {
            _world.Sometimes("fault: frame dropped");
            return;
        }

        Transmit(sender, to, channel, frame);
        if (
            chance.Chance(Faults.DuplicatedPerMille, 1000) && (Faults.DuplicatesLogFrames || channel != PeerChannel.Log)
        )
        {
            _world.Sometimes("fault: frame duplicated");
            Transmit(sender, to, channel, frame);
        }
    }

    private void Transmit(SimulatedProcess sender, MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        var chance = _world.Chance;
        var isLate = chance.Chance(Faults.LatePerMille, 1000);
        if (isLate)
            _world.Sometimes("fault: frame late");
        var delay = _world.Between(Faults.DelayMin, isLate ? Faults.LateMax : Faults.DelayMax);
        var arrival = _world.Now + delay + Distance(sender.Member, to);
        var way = (sender.Member, to, channel);
        if (!chance.Chance(Faults.ReorderedPerMille, 1000))
        {
            if (_lastArrival.TryGetValue(way, out var last) && arrival < last)
                arrival = last;
            _lastArrival[way] = arrival;
        }
        else
        {
            _world.Sometimes("fault: frame reordered");
        }

        // Copy the frame, because the receiver owns the bytes that it gets.
        var copy = frame.ToArray();
        if (copy.Length > 0 && chance.Chance(Faults.CorruptedPerMille, 1000))
        {
            _world.Sometimes("fault: frame damaged");
            copy[chance.Below(copy.Length)] ^= (byte)(1 << chance.Below(8));
        }

        _world.After(arrival - _world.Now, () => Deliver(sender, to, channel, copy, 0));
    }

    private void Deliver(SimulatedProcess sender, MemberId to, PeerChannel channel, byte[] frame, int attempt)
    {
        if (!_members.TryGetValue(to, out var target) || !target.Process.IsAlive)
        {
            TellUnreachable(sender, to);
            return;
        }

        if (_cuts.Contains((sender.Member, to)))
            return;
        if (_links.TryGetValue(target.Process, out var link) && !link.Admits(sender.Member))
        {
            _world.Sometimes("a removed member was refused");
            return;
        }

        target.Process.Run(() =>
        {
            if (target.Inbox.TryReceive(sender.Member, channel, frame))
                Delivered++;
            else if (channel != PeerChannel.Control && attempt < DeliveriesMax)
                _world.After(TimeSpan.FromMilliseconds(1), () => Deliver(sender, to, channel, frame, attempt + 1));
        });
    }

    private void TellUnreachable(SimulatedProcess sender, MemberId to)
    {
        if (_members.TryGetValue(sender.Member, out var self) && self.Process == sender)
            sender.Run(() => self.Inbox.OnUnreachable(to));
    }

    private sealed class Link(SimulatedNetwork network, SimulatedProcess process) : IPeerNetwork
    {
        private readonly SortedSet<MemberId> _peers = [];
        private readonly SortedSet<MemberId> _removed = [];

        public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame)
        {
            if (!_peers.Contains(to) || frame.Length > network.FrameBytesMax(to))
                return false;
            if (channel != PeerChannel.Control && network._slow.TryGetValue(to, out var slow))
                return slow.TryCarry(frame.Length, () => network.Send(process, to, channel, frame));
            network.Send(process, to, channel, frame);
            return true;
        }

        public PeerFeatures FeaturesOf(MemberId member) => PeerFeatures.All;

        public int PriorityOf(MemberId member) => network.Priorities(member);

        public void SetPeer(MemberId member, IReadOnlyList<string> urls)
        {
            _removed.Remove(member);
            _peers.Add(member);
        }

        public void RemovePeer(MemberId member)
        {
            _peers.Remove(member);
            _removed.Add(member);
        }

        /// <summary>
        /// Like the real transport, refuses removed members and accepts an unknown sender as a new peer. A lagging
        /// member has no other way to reach a leader that joined later.
        /// </summary>
        public bool Admits(MemberId sender)
        {
            if (_removed.Contains(sender))
                return false;
            _peers.Add(sender);
            return true;
        }
    }
}
