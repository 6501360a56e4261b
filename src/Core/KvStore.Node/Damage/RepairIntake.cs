using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Holds the one <see cref="StoreFetch"/> that may receive a store, and takes it through its stages. Owned by the
/// Background lane.
/// </summary>
internal sealed class RepairIntake(NodeOptions options, RepairRoom room, StoreCatalog catalog, KnownDamage damage)
{
    public const string Busy = "this member is busy with another transfer";

    /// <summary>
    /// A donor copies its store before it sends. Without hard links, it is expected to copy at least this fast.
    /// </summary>
    private const long CopyBytesPerSecondMin = 20L << 20;

    private StoreFetch? _fetch;
    private LogIndex _logStart;
    private Instant _beginDue;

    public RepairRoom Room => room;

    public bool HasWork => _fetch is not null;

    /// <summary>True while the log must keep all its entries, which lasts until the new store is installed.</summary>
    public bool HoldsLog => _fetch is { Stage: not FetchStage.Failed };

    /// <summary>True if the received store waits for the scrub to fail once more.</summary>
    public bool AwaitsReading => _fetch is { Stage: FetchStage.Received };

    /// <param name="fetch">The fetch, whose donor is about to be asked.</param>
    /// <param name="logStart">
    /// The log has all entries after this index, and keeps them during the repair. It may have earlier ones, too.
    /// </param>
    /// <param name="now">The time on the clock of transfers.</param>
    public void Expect(StoreFetch fetch, LogIndex logStart, Instant now)
    {
        RemoveIfFailed();
        var storeBytes = catalog.CurrentBytes;
        if ((_fetch is null ? room.LackFor(storeBytes) : Busy) is { } problem)
        {
            fetch.Fail(problem);
            return;
        }

        var copyTime = TimeSpan.FromSeconds(storeBytes / CopyBytesPerSecondMin);
        if (!fetch.TryExpect(catalog.Current, copyTime))
            return;
        _fetch = fetch;
        _logStart = logStart;
        _beginDue = now + options.SnapshotStallTimeout + copyTime;
    }

    /// <summary>The fetch that waits for the store of this member, or null.</summary>
    public StoreFetch? ExpectedFrom(MemberId member) =>
        _fetch is { Stage: FetchStage.Expected } fetch && fetch.Donor == member ? fetch : null;

    /// <summary>False if the fetch has failed instead.</summary>
    public bool TryBegin(StoreFetch fetch, LogIndex storeEnd)
    {
        Check.That(fetch == _fetch, "only the expected fetch receives a store");
        if (storeEnd < _logStart)
            fetch.Fail(StoreFetch.BehindLog(storeEnd));
        return fetch.TryBeginReceiving();
    }

    /// <summary>Call this when the scrub has failed.</summary>
    public void OnReadingFailed() => _fetch?.Confirm();

    /// <summary>Call this when the scrub has failed for a reason that says nothing of the store.</summary>
    public void OnReadingImpossible(StorageException failed)
    {
        if (AwaitsReading)
            _fetch!.Fail($"this member cannot read its own store a last time: {failed.Message}");
    }

    public void Tick(Instant now)
    {
        switch (_fetch?.Stage)
        {
            case FetchStage.Expected when now >= _beginDue:
                _fetch.Fail("it has not begun to send its store");
                break;
            case FetchStage.Received when damage.Cause is null:
                _fetch.Fail("this member's own store can be read again");
                break;
            case FetchStage.Receiving or FetchStage.Received when room.IsUsedUp:
                _fetch.Fail("not enough disk space");
                break;
        }

        RemoveIfFailed();
    }

    private void RemoveIfFailed()
    {
        if (_fetch is not { Stage: FetchStage.Failed } failed)
            return;
        _fetch = null;
        if (failed.ReceivedPath.Length > 0)
            catalog.Discard(failed.ReceivedPath);
    }
}
