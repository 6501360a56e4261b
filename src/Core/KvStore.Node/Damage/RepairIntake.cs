using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Holds the one <see cref="StoreRepair"/> that may receive a store, and decides whether its transfer begins and goes
/// on. Owned by the Background lane.
/// </summary>
internal sealed class RepairIntake(NodeOptions options, RepairRoom room, StoreCatalog catalog)
{
    public const string Busy = "this member is busy with another transfer";

    /// <summary>
    /// A donor copies its store before it sends. Without hard links, it is expected to copy at least this fast.
    /// </summary>
    private const long CopyBytesPerSecondMin = 20L << 20;

    private StoreRepair? _repair;
    private LogIndex _logStart;
    private Instant _beginDue;

    public RepairRoom Room => room;

    public bool HasWork => _repair is { IsUnderWay: true };

    /// <summary>True while the log must keep all its entries, which lasts until the new store is installed.</summary>
    public bool HoldsLog => _repair is { Stage: not RepairStage.Failed };

    /// <param name="repair">The repair, whose donor is about to be asked.</param>
    /// <param name="logStart">
    /// The log has all entries after this index, and keeps them during the repair. It may have earlier ones, too.
    /// </param>
    /// <param name="now">The time on the clock of transfers.</param>
    public void Expect(StoreRepair repair, LogIndex logStart, Instant now)
    {
        var storeBytes = catalog.CurrentBytes;
        if ((HoldsLog ? Busy : room.LackFor(storeBytes)) is { } problem)
        {
            repair.GiveUp(problem);
            return;
        }

        _repair = repair;
        _logStart = logStart;
        _beginDue = now + options.SnapshotStallTimeout + TimeSpan.FromSeconds(storeBytes / CopyBytesPerSecondMin);
    }

    /// <summary>The repair that waits for the store of this member, or null.</summary>
    public StoreRepair? ExpectedFrom(MemberId member) =>
        _repair is { Stage: RepairStage.Expected } repair && repair.Donor == member ? repair : null;

    /// <summary>False if the repair has failed instead.</summary>
    public bool TryBegin(StoreRepair repair, LogIndex storeEnd)
    {
        if (storeEnd < _logStart)
            repair.GiveUp(StoreRepair.BehindLog(storeEnd));
        return repair.TryBeginReceiving();
    }

    public void Tick(Instant now)
    {
        if (now >= _beginDue)
            _repair?.GiveUp("it has not begun to send its store");
    }
}
