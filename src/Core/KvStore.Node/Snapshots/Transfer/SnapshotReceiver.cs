using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Receives one snapshot at a time into a store of its own. When the snapshot is complete, checked and durable, it is
/// offered to raft, or handed to the repair that has asked for it. Nothing of it is used before that (D11).
/// </summary>
internal sealed class SnapshotReceiver(
    NodeOptions options,
    SnapshotRoom room,
    RepairIntake repairs,
    StoreCatalog catalog,
    PeerSender sender,
    Outbox<ConsensusMessage> consensus,
    ITraceSink trace
) : IDisposable
{
    private readonly SortedDictionary<string, IOrderedStore> _offered = new(StringComparer.Ordinal);
    private IncomingSnapshot? _incoming;
    private (MemberId From, ulong Id) _complete;

    public bool HasWork => _incoming is not null || room.IsBackingOff || repairs.HasWork;

    /// <param name="from">The sender.</param>
    /// <param name="part">The part that has arrived.</param>
    /// <param name="present">The member's store. If it is null, only a store for a repair is accepted.</param>
    /// <param name="applied">The last entry in the member's store.</param>
    /// <param name="now">The time on the clock of transfers.</param>
    public void OnPart(MemberId from, SnapshotPart part, MvccStore? present, LogIndex applied, Instant now)
    {
        try
        {
            switch (part)
            {
                case SnapshotPart.Manifest manifest:
                    OnManifest(from, manifest, hasStore: present is not null, applied, now);
                    break;
                case SnapshotPart.Chunk chunk:
                    OnChunk(from, chunk, present, now);
                    LentBytes.Return(chunk.Records);
                    break;
                default:
                    break;
            }
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.NoSpace)
        {
            // The member keeps its own data, which is old but correct. The leader retries later, when there may be
            // enough space.
            Abandon("not enough disk space");
            room.OnFull(now);
            Refuse(from, part.Id, CatchUpProblem.MemberDiskFull);
        }
        catch (StorageException failed)
        {
            // Only the incoming store is affected, so the leader may try again.
            repairs.ExpectedFrom(from)?.Fail(failed.Message);
            if (_incoming is null)
                trace.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, Detail: failed.Message));
            Abandon(failed.Message);
            Refuse(from, part.Id, CatchUpProblem.Refused);
        }
    }

    public void Tick(Instant now, LogIndex applied)
    {
        room.Tick(now, applied);
        repairs.Tick(now);
        if (_incoming is { Fetch: { Stage: FetchStage.Failed } failed })
            Abandon(failed.Problem);
        if (_incoming is not { } incoming || !IsStalled(incoming, now))
            return;
        // Abandon a stalled snapshot before the resume timeout if it is for a repair, which can ask another member, or
        // if the log of another leader has made it needless.
        if (
            incoming.Fetch is not null
            || incoming.Snapshot.Index <= applied
            || now >= incoming.LastProgress + options.SnapshotResumeTimeout
        )
            Abandon("stalled");
    }

    /// <summary>Returns the store of an offered snapshot, which becomes the member's store.</summary>
    public IOrderedStore Take(string path)
    {
        var found = _offered.Remove(path, out var store);
        Check.That(found && store is not null, "only an offered snapshot is adopted");
        return store;
    }

    public void Drop(string path)
    {
        Take(path).Dispose();
        catalog.Discard(path);
    }

    public void Dispose()
    {
        _incoming?.Dispose();
        _incoming?.Store.Dispose();
        foreach (var store in _offered.Values)
            store.Dispose();
    }

    private void OnManifest(MemberId from, SnapshotPart.Manifest manifest, bool hasStore, LogIndex applied, Instant now)
    {
        var fetch = repairs.ExpectedFrom(from);
        var current =
            _incoming is { } incoming && (incoming.From, incoming.Id) == (from, manifest.Id) ? incoming : null;
        // A repair may need a store that is older than the member's, also when the donor repeats its manifest.
        var isForRepair = fetch is not null || current?.Fetch is not null;
        if (_complete == (from, manifest.Id) || (manifest.Snapshot.Index <= applied && !isForRepair))
        {
            sender.Send(from, new SnapshotPart.Complete(manifest.Id));
            return;
        }

        if (current is not null)
        {
            sender.Send(from, new SnapshotPart.Received(manifest.Id, current.Next));
            return;
        }

        var isBusy = _incoming is not null && !_incoming.IsSupersededBy(from, manifest) && !IsStalled(_incoming, now);
        if (isBusy || (fetch is null && !hasStore))
        {
            fetch?.Fail(RepairIntake.Busy);
            sender.Send(from, new SnapshotPart.Refused(manifest.Id));
            return;
        }

        Abandon("replaced by a later snapshot");
        if (!room.TryBegin(manifest))
        {
            Refuse(from, manifest.Id, CatchUpProblem.MemberDiskFull);
            return;
        }

        var (path, store) = catalog.BeginStore();
        _incoming = new IncomingSnapshot(from, manifest, path, store) { LastProgress = now, Fetch = fetch };
        trace.Emit(new TraceEvent(TraceKind.SnapshotReceiveStarted, from.Value, manifest.Snapshot.Index.Value));
        if (fetch is null || repairs.TryBegin(fetch, manifest.Snapshot.Index))
        {
            sender.Send(from, new SnapshotPart.Received(manifest.Id, 0));
            return;
        }

        Abandon(fetch.Problem);
        sender.Send(from, new SnapshotPart.Refused(manifest.Id));
    }

    private void OnChunk(MemberId from, SnapshotPart.Chunk chunk, MvccStore? present, Instant now)
    {
        if (_complete == (from, chunk.Id))
        {
            sender.Send(from, new SnapshotPart.Complete(chunk.Id));
            return;
        }

        if (_incoming is not { } incoming || (incoming.From, incoming.Id) != (from, chunk.Id))
        {
            sender.Send(from, new SnapshotPart.Refused(chunk.Id));
            return;
        }

        if (chunk.Sequence == incoming.Next)
        {
            incoming.LastProgress = now;
            incoming.Fetch?.OnProgress();
            if (!incoming.TryWrite(chunk))
            {
                Abandon("the checksum of the records does not match, or they are malformed");
                Refuse(from, chunk.Id, CatchUpProblem.Damaged);
                return;
            }

            if (chunk.IsLast)
            {
                Finish(incoming, present);
                return;
            }
        }

        // Answer repeated chunks too, and chunks after a lost one: the sender then knows where to continue.
        sender.Send(from, new SnapshotPart.Received(chunk.Id, incoming.Next));
    }

    private void Finish(IncomingSnapshot incoming, MvccStore? present)
    {
        var fetch = incoming.Fetch;
        // A repair may take an older store, because the log has the later entries.
        using var view = fetch is null ? present!.OpenView() : null;
        var isComplete = incoming.TryFinish(view?.Current ?? Revision.Zero);
        if (!isComplete || fetch?.IsOfOtherHistory(incoming.Store) == true)
        {
            Abandon(isComplete ? "the store belongs to another history" : "the data does not match the manifest");
            Refuse(incoming.From, incoming.Id, CatchUpProblem.Damaged);
            return;
        }

        _incoming = null;
        incoming.Dispose();
        _complete = (incoming.From, incoming.Id);
        trace.Emit(
            new TraceEvent(
                TraceKind.SnapshotReceiveFinished,
                incoming.Snapshot.Index.Value,
                (ulong)incoming.Bytes,
                Detail: ""
            )
        );
        if (fetch is null)
        {
            _offered.Add(incoming.Path, incoming.Store);
            var arrived = new ConsensusEvent.SnapshotArrived(
                incoming.Snapshot,
                incoming.From,
                incoming.Term,
                incoming.Path
            );
            consensus.Post(ConsensusMessage.Of(arrived));
        }
        else
        {
            incoming.Store.Dispose();
            if (!fetch.TryFinishReceiving(incoming.Path))
                catalog.Discard(incoming.Path);
        }

        sender.Send(incoming.From, new SnapshotPart.Complete(incoming.Id));
    }

    private bool IsStalled(IncomingSnapshot incoming, Instant now) =>
        now >= incoming.LastProgress + options.SnapshotStallTimeout;

    private void Refuse(MemberId from, ulong id, CatchUpProblem why) =>
        sender.Send(from, new SnapshotPart.Refused(id, why));

    private void Abandon(string reason)
    {
        if (_incoming is not { } incoming)
            return;
        _incoming = null;
        incoming.Dispose();
        incoming.Store.Dispose();
        catalog.Discard(incoming.Path);
        incoming.Fetch?.Fail(reason);
        trace.Emit(
            new TraceEvent(
                TraceKind.SnapshotReceiveFinished,
                incoming.Snapshot.Index.Value,
                (ulong)incoming.Bytes,
                Detail: reason
            )
        );
    }
}
