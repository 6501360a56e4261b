using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Logs the trace events of KvStore.Core, with etcd's lines where it has them. Log syncs and apply batches are too
/// frequent; they are only measured.
/// </summary>
internal sealed class TraceLog(ILogger logger) : ITraceSink
{
    // Only the Consensus thread reports leader changes, so this field needs no lock.
    private bool _hasLeader;

    public void Emit(in TraceEvent traceEvent)
    {
        var a = traceEvent.A;
        var b = traceEvent.B;
        switch (traceEvent.Kind)
        {
            case TraceKind.LeaderChanged when b == 0:
                if (_hasLeader)
                    logger.Warn("lost leader", ("term", a));
                _hasLeader = false;
                break;
            case TraceKind.LeaderChanged:
                _hasLeader = true;
                logger.Info("elected leader", ("leader", new MemberId(b).ToString()), ("term", a));
                break;
            case TraceKind.BecameFollower:
                logger.Info("became follower", ("term", a));
                break;
            case TraceKind.BecamePreCandidate:
                logger.Info("became pre-candidate", ("term", a));
                break;
            case TraceKind.BecameCandidate:
                logger.Info("became candidate", ("term", a));
                break;
            case TraceKind.BecameLeader:
                logger.Info("became leader", ("term", a));
                break;
            case TraceKind.SteppedDownWithoutQuorum:
                logger.Warn("stepped down to follower since quorum is not active", ("term", a));
                break;
            case TraceKind.LeadershipTransferStarted:
                logger.Info("leadership transfer starting", ("transferee-member-id", new MemberId(a).ToString()));
                break;
            case TraceKind.LeadershipTransferAborted:
                logger.Warn("leadership transfer failed", ("transferee-member-id", new MemberId(a).ToString()));
                break;
            case TraceKind.PeerNeedsSnapshot:
                logger.Info(
                    "member is behind the log and needs a snapshot",
                    ("member", new MemberId(a).ToString()),
                    ("next-index", b)
                );
                break;
            case TraceKind.MembershipChanged:
                logger.Info("membership changed", ("voters", a), ("learners", b), ("outgoing-voters", traceEvent.C));
                break;
            case TraceKind.PeerFrameRefused:
                logger.Warn(
                    "rejected a message from another member",
                    ("member", new MemberId(a).ToString()),
                    ("reason", traceEvent.Detail)
                );
                break;
            case TraceKind.WalTailRepaired:
                logger.Warn(
                    "removed an incomplete write from the end of the write-ahead log (normal after a crash)",
                    ("bytes", a)
                );
                break;
            case TraceKind.WalSegmentOpened:
                logger.Info("created a new WAL segment", ("first-index", a));
                break;
            case TraceKind.WalPrefixRemoved:
                logger.Info("removed old segments of the write-ahead log", ("below-index", a), ("segments", b));
                break;
            case TraceKind.WalGivenUp:
                logger.Warn(
                    "removed log entries that were kept for other members; a member that lacks them gets a snapshot",
                    ("first-index", a),
                    ("reason", traceEvent.Detail)
                );
                break;
            case TraceKind.StoreLeftBehind:
                logger.Warn("failed to remove an unused store", ("error", traceEvent.Detail));
                break;
            case TraceKind.WalDamaged:
                logger.Fail(
                    "the log has a damaged record, which goes after the store's next flush; check the disk",
                    ("error", traceEvent.Detail)
                );
                break;
            case TraceKind.StoreUnlisted:
                logger.Warn(
                    "a folder beside the store does not belong to this member; delete it unless you need it",
                    ("path", traceEvent.Detail)
                );
                break;
            case TraceKind.StoreReadFailed:
                logger.Warn("failed to read the store; looking for damage", ("error", traceEvent.Detail));
                break;
            case TraceKind.StoreDamaged:
                logger.Fail("the store is damaged", ("error", traceEvent.Detail));
                break;
            case TraceKind.StoreCopyUnreadable:
                logger.Warn("failed to read a copy of the store", ("error", traceEvent.Detail));
                break;
            case TraceKind.StoreScrubbed when b == 0:
                logger.Info("scrubbed the store, and found no damage", ("took", TimeSpan.FromTicks((long)a)));
                break;
            case TraceKind.StoreScrubbed:
                logger.Warn("the whole store can be read again; check its disk for the earlier failure");
                break;
            case TraceKind.DamagedStoreRemoved:
                logger.Warn(
                    "removed the kept damaged store, because the disk needs its room",
                    ("path", traceEvent.Detail)
                );
                break;
            case TraceKind.StoreFlushed:
                logger.Info("flushed the store", ("consistent-index", a));
                break;
            case TraceKind.CompactionFinished:
                logger.Info("finished scheduled compaction", ("compact-revision", a), ("removed", b));
                break;
            case TraceKind.LeaseExpired:
                logger.DebugEvent("lease expired", ("lease", new LeaseId((long)a).ToString()), ("keys", b));
                break;
            case TraceKind.SnapshotSendStarted:
                logger.Info(
                    "sending database snapshot",
                    ("snapshot-index", b),
                    ("remote-peer-id", new MemberId(a).ToString())
                );
                break;
            case TraceKind.SnapshotSendFinished:
                LogOutcome(
                    "sent database snapshot",
                    "failed to send database snapshot",
                    traceEvent.Detail,
                    ("snapshot-index", b),
                    ("remote-peer-id", new MemberId(a).ToString())
                );
                break;
            case TraceKind.SnapshotReceiveStarted:
                logger.Info(
                    "receiving database snapshot",
                    ("remote-snapshot-sender-id", new MemberId(a).ToString()),
                    ("incoming-snapshot-index", b)
                );
                break;
            case TraceKind.SnapshotReceiveFinished:
                LogOutcome(
                    "received and saved database snapshot",
                    "failed to save incoming database snapshot",
                    traceEvent.Detail,
                    ("incoming-snapshot-index", a),
                    ("incoming-snapshot-size-bytes", b)
                );
                break;
            case TraceKind.SnapshotInstalled:
                logger.Info("installed a snapshot", ("index", a));
                break;
            case TraceKind.WatchersLagging:
                logger.DebugEvent("watchers fell behind", ("watchers", a));
                break;
        }
    }

    private void LogOutcome(
        string success,
        string failure,
        string? problem,
        (string, object?) first,
        (string, object?) second
    )
    {
        if (string.IsNullOrEmpty(problem))
            logger.Info(success, first, second);
        else
            logger.Warn(failure, first, second, ("error", problem));
    }
}
