using System.Diagnostics.CodeAnalysis;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Identities;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// Stands in for the <see cref="KvNode"/> of a member whose store does not open, or cannot take the log's entries. It
/// only scrubs that store, and receives another for a <see cref="StoreFetch"/>, on a lane of its own. It neither votes
/// nor serves, and writes neither its log nor its identity. Any thread.
/// </summary>
/// <remarks>
/// The list of members is in the store, so peers are judged by the identity file alone: by their history, their
/// directory and their lineage.
/// </remarks>
public sealed class StorelessNode : IRepairTarget, ILaneHandler<Action>, IDisposable
{
    /// <summary>The log is only read. Its lock keeps other processes away from the member's data (D12).</summary>
    private readonly WriteAheadLog _log;
    private readonly LogIndex _logStart;
    private readonly NodeStatus _status;
    private readonly IdentityRecord _record;
    private readonly PeerCodec _codec;
    private readonly StoreCatalog _catalog;
    private readonly RepairIntake _repairs;
    private readonly SnapshotReceiver _receiver;
    private readonly FailedStore _store;
    private readonly StoreScrub _scrub;
    private readonly ILane<Action> _lane;
    private readonly Func<Instant> _clock;
    private bool _isScrubPosted;

    private StorelessNode(
        NodePlatform platform,
        NodeOptions options,
        OpenedLog opened,
        Introduction identity,
        StorageException? proof
    )
    {
        _clock = platform.Now;
        (_log, var found) = opened;
        _logStart = _log.FirstIndex.Previous;
        _status = new NodeStatus { Cluster = found.Identity.Cluster, Self = found.Identity.Member };
        var data = new OpenedData
        {
            Self = Self,
            LogEnd = _log.LastIndex,
            HasHadLeader = true,
        };
        _record = new IdentityRecord(identity, data, new Prng(platform.Seed));
        Introduction = new Handshakes(_record).Introduce(_status);
        _codec = new PeerCodec(Cluster, Self);

        _catalog = StoreCatalog.Open(platform.Files, platform.Stores, options.StoreDirectory);
        _catalog.Trace = platform.Trace;
        platform.Damage.Attach(_catalog, platform.Trace);
        var room = new RepairRoom(options, platform.Files, _catalog);
        _repairs = new RepairIntake(options, room, _catalog, platform.Damage);
        var inspection = new MemberInspection(platform.Files, platform.Stores, options, () => opened);
        _store = new FailedStore(platform.Stores, _catalog.Current, inspection, proof);
        _scrub = new StoreScrub(options with { ScrubInterval = null }, platform, _repairs);
        _receiver = new SnapshotReceiver(
            options,
            new SnapshotRoom(options, Self, platform.Files, new Vitals(options)),
            _repairs,
            _catalog,
            new PeerSender(_codec, platform.Network),
            new Outbox<ConsensusMessage>(),
            platform.Trace
        );
        var inboxMax = options.BackgroundInboxMax;
        _lane = platform.Lanes.Create("repair", inboxMax, inboxMax, this, LaneRunPolicy.OwnThread);
    }

    public ClusterId Cluster => _status.Cluster;

    public MemberId Self => _status.Self;

    /// <inheritdoc cref="IdentityRecord.History"/>
    public ulong History => _record.History;

    /// <summary>What this member tells its peers. Do not change it.</summary>
    public Introduction Introduction { get; }

    /// <summary>
    /// False if no peer can help: the member has never met one, or its directory is fenced, and must stay as it is.
    /// An identity that cannot be read may hide a fence.
    /// </summary>
    public static bool MayHaveDonor(IFileSystem files, NodeOptions options)
    {
        try
        {
            return TryReadIdentity(files, options, out _);
        }
        catch (StorageException)
        {
            return false;
        }
    }

    /// <summary>Locks the log, and starts the lane. Call this only if <see cref="MayHaveDonor"/> is true.</summary>
    /// <param name="platform">Its <see cref="NodePlatform.Damage"/> must be new.</param>
    /// <param name="options">The member's directories.</param>
    /// <param name="failure">What has ended the member's last start or lane.</param>
    /// <param name="decision">What <see cref="RepairRules.Decide"/> has made of it.</param>
    public static StorelessNode Start(
        NodePlatform platform,
        NodeOptions options,
        StorageException failure,
        AfterFailure decision
    )
    {
        Check.That(decision is AfterFailure.Examine or AfterFailure.Fetch, "one failure makes no member storeless");
        var hasPeers = TryReadIdentity(platform.Files, options, out var identity);
        Check.That(hasPeers, "only a member with peers asks for a store");
        var held = WriteAheadLog.Hold(platform.Files, options.WalDirectory);
        var opened = OpenedLog.Read(platform.Files, options, NoTrace.Instance, held);
        try
        {
            var proof = decision == AfterFailure.Fetch ? failure : null;
            var node = new StorelessNode(platform, options, opened, identity!, proof);
            platform.Damage.OnReadFailed(node._catalog.Current, failure);
            platform.Lanes.Start();
            return node;
        }
        catch
        {
            opened.Log.Dispose();
            throw;
        }
    }

    /// <summary>Judges a peer as a running member does, but learns nothing from it, and raises no fence.</summary>
    public PeerVerdict Judge(MemberId from, Introduction peer) =>
        new PeerJudge(_record, _status, hasKeys: true).Judge(from, peer);

    /// <summary>Call this once per <see cref="NodeOptions.TickInterval"/>.</summary>
    public void Tick() => _lane.TryPost(OnTick);

    public void Expect(StoreFetch fetch)
    {
        if (!_lane.TryPost(() => BeginExpecting(fetch)))
            fetch.Fail(RepairIntake.Busy);
    }

    /// <summary>Drops all frames but the parts of snapshots.</summary>
    public bool TryReceive(MemberId from, PeerChannel channel, ReadOnlyMemory<byte> frame)
    {
        if (channel != PeerChannel.Snapshot || _codec.TryDecode(from, frame, out var decoded) is not null)
            return true;
        return decoded.Part is not { } part
            || _lane.TryPost(() => _receiver.OnPart(from, part, present: null, LogIndex.Zero, _clock()));
    }

    public void OnUnreachable(MemberId member)
    {
        // The donor repeats what was lost.
    }

    void ILaneHandler<Action>.Handle(ReadOnlySpan<Action> batch)
    {
        foreach (var work in batch)
            work();
    }

    /// <summary>Call this only after the lane has ended.</summary>
    public void Dispose()
    {
        _receiver.Dispose();
        _store.Dispose();
        _log.Dispose();
    }

    private void OnTick()
    {
        _receiver.Tick(_clock(), LogIndex.Zero);
        if (!_isScrubPosted)
            Scrub();
    }

    /// <summary>No client needs the disk, so the steps of the scrub do not wait for ticks.</summary>
    private void Scrub() => _isScrubPosted = _scrub.OnTick(_store) && _lane.TryPost(Scrub);

    private void BeginExpecting(StoreFetch fetch)
    {
        _receiver.Tick(_clock(), LogIndex.Zero);
        // Only a start with a sound store cleans up, so the stores of interrupted repairs would fill the disk.
        if (!_repairs.HasWork)
            _catalog.RemoveUnadopted();
        _repairs.Expect(fetch, _logStart, _clock());
    }

    private static bool TryReadIdentity(
        IFileSystem files,
        NodeOptions options,
        [NotNullWhen(true)] out Introduction? identity
    )
    {
        identity = new IdentityFile(files, options).Read();
        return identity is { Fence: null, Others.Count: > 0 };
    }
}
