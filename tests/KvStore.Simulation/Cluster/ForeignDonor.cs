using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A member of another history that answers in the place of a donor, as if no handshake had kept it out. It runs on a
/// copy of the donor's data, so its IDs, indexes and terms all fit. Only the history ID in its store differs.
/// </summary>
internal sealed class ForeignDonor : IPeerNetwork, IReplies<Reply>
{
    private readonly SimulatedProcess _process;
    private readonly SimulatedProcess _asker;
    private readonly StoreFetch _fetch;
    private readonly IRepairTarget _target;
    private KvNode? _node;

    private ForeignDonor(SimulatedProcess asker, StoreFetch fetch, IRepairTarget target)
    {
        _process = new SimulatedProcess(asker.World, fetch.Donor, (_, why) => fetch.Fail("the stranger has ended"));
        _asker = asker;
        _fetch = fetch;
        _target = target;
    }

    public MemberId Id => _fetch.Donor;

    public static ForeignDonor Send(
        NodeRun run,
        NodeMember donor,
        NodeMember asker,
        StoreFetch fetch,
        IRepairTarget target
    )
    {
        run.World.Sometimes("fault: a donor of another history");
        var stranger = new ForeignDonor(asker.Process!, fetch, target);
        var stores = donor.Stores.Copy();
        using (var store = stores.Open(donor.Node!.StorePath))
        {
            var batch = new StoreBatch();
            batch.Put("mhistory"u8, "stranger"u8);
            store.Write(batch);
        }

        var request = new NodeRequest.SendStore(asker.Id, donor.Node.Status.Term);
        stranger._process.Run(() => stranger.Start(donor.Disk.Copy(), stores, run.Options, request));
        return stranger;
    }

    /// <summary>Takes an answer of the member that asked.</summary>
    public void Receive(ReadOnlyMemory<byte> frame) =>
        _process.After(TimeSpan.Zero, () => _node!.TryReceive(_asker.Member, PeerChannel.Snapshot, frame));

    public void End() => _process.End();

    /// <summary>
    /// Only the repair hears the stranger. Raft has no check of its own, because the handshake guards it.
    /// </summary>
    public bool TrySend(MemberId to, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        if (to == _asker.Member && channel == PeerChannel.Snapshot)
            _asker.After(TimeSpan.Zero, () => _ = _fetch.IsUnderWay && _target.TryReceive(Id, channel, frame));
        return true;
    }

    public void SetPeer(MemberId member, IReadOnlyList<string> urls) { }

    public void RemovePeer(MemberId member) { }

    public void Complete(RequestId request, in Reply reply) { }

    public void Prolong(RequestId request) { }

    private void Start(IFileSystem disk, IOrderedStoreProvider stores, NodeOptions options, NodeRequest request)
    {
        var platform = new NodePlatform
        {
            Files = disk,
            Stores = stores,
            Network = this,
            Lanes = new SimulatedLanes(_process),
            Replies = this,
            Trace = NoTrace.Instance,
            Now = () => _process.Now,
            Seed = _process.World.Chance.NextUInt64(),
        };
        _node = KvNode.Start(platform, options, BootstrapPlan.Restart);
        _node.TryAsk(RequestId.None, request);
    }
}
