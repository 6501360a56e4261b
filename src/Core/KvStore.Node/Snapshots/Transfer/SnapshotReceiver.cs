using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Raft;

namespace KvStore.Node;

/// <summary>
/// Receives one snapshot at a time into a store of its own. When the snapshot is complete, checked and durable, it is offered to
/// raft. Nothing of it is used before that (D11).
/// </summary>
internal sealed class SnapshotReceiver(
    NodeOptions options, StoreCatalog catalog, PeerSender sender, Outbox<ConsensusMessage> consensus, ITraceSink trace)
{
    private readonly SortedDictionary<string, IOrderedStore> _offered = new(StringComparer.Ordinal);
    private IncomingSnapshot? _incoming;
    private (MemberId From, ulong Id) _complete;

    public bool HasWork => _incoming is not null;

    /// <summary>While this is set, a store from its source is taken even if it is older than this member's, and raft does not hear of it.</summary>
    public StoreRepair? Repair { get; set; }

    public void OnPart(MemberId from, SnapshotPart part, MvccStore present, LogIndex applied, Instant now)
    {
        try
        {
            switch (part)
            {
                case SnapshotPart.Manifest manifest:
                    OnManifest(from, manifest, applied, now);
                    break;
                case SnapshotPart.Chunk chunk:
                    OnChunk(from, chunk, present, now);
                    break;
                default:
                    break;
            }
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.NoSpace)
        {
            // The member's own data is old but correct, so it stays. The leader tries again later, when there may be enough space.
            Abandon("not enough disk space");
            sender.Send(from, new SnapshotPart.Refused(part.Id));
        }
    }

    public void Tick(Instant now)
    {
        if (_incoming is not null && now >= _incoming.LastProgress + options.SnapshotStallTimeout)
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

    public void Close()
    {
        _incoming?.Store.Dispose();
        foreach (var store in _offered.Values)
            store.Dispose();
    }

    private void OnManifest(MemberId from, SnapshotPart.Manifest manifest, LogIndex applied, Instant now)
    {
        if (_complete == (from, manifest.Id) || (manifest.Snapshot.Index <= applied && RepairFrom(from) is null))
        {
            sender.Send(from, new SnapshotPart.Complete(manifest.Id));
            return;
        }

        if (_incoming is { } current && (current.From, current.Id) == (from, manifest.Id))
        {
            sender.Send(from, new SnapshotPart.Received(manifest.Id, current.Next));
            return;
        }

        // A snapshot from a later leader replaces an unfinished one. Within one term, the first snapshot continues.
        if (_incoming is not null && _incoming.Term >= manifest.Term)
        {
            sender.Send(from, new SnapshotPart.Refused(manifest.Id));
            return;
        }

        Abandon("replaced by a snapshot from a later leader");
        var (path, store) = catalog.BeginStore();
        _incoming = new IncomingSnapshot(from, manifest, path, store) { LastProgress = now };
        RepairFrom(from)?.Stage = RepairStage.Receiving;
        trace.Emit(new TraceEvent(TraceKind.SnapshotReceiveStarted, from.Value, manifest.Snapshot.Index.Value));
        sender.Send(from, new SnapshotPart.Received(manifest.Id, 0));
    }

    private void OnChunk(MemberId from, SnapshotPart.Chunk chunk, MvccStore present, Instant now)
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
            if (!incoming.TryWrite(chunk))
            {
                Abandon("the checksum of the records does not match");
                sender.Send(from, new SnapshotPart.Refused(chunk.Id));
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

    private void Finish(IncomingSnapshot incoming, MvccStore present)
    {
        using var view = present.OpenView();
        var repair = RepairFrom(incoming.From);
        if (!incoming.TryFinish(repair is null ? view.Current : Revision.Zero))
        {
            Abandon("the data does not match the manifest");
            sender.Send(incoming.From, new SnapshotPart.Refused(incoming.Id));
            return;
        }

        _incoming = null;
        _complete = (incoming.From, incoming.Id);
        trace.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, incoming.Snapshot.Index.Value, (ulong)incoming.Bytes, Detail: ""));
        if (repair is null)
        {
            _offered.Add(incoming.Path, incoming.Store);
            consensus.Post(ConsensusMessage.Of(new ConsensusEvent.SnapshotArrived(incoming.Snapshot, incoming.From, incoming.Term, incoming.Path)));
        }
        else
        {
            incoming.Store.Dispose();
            repair.OnReceived(incoming.Path);
        }

        sender.Send(incoming.From, new SnapshotPart.Complete(incoming.Id));
    }

    private StoreRepair? RepairFrom(MemberId member) =>
        Repair is { Stage: RepairStage.Expected or RepairStage.Receiving } repair && repair.Source == member ? repair : null;

    private void Abandon(string reason)
    {
        if (_incoming is not { } incoming)
            return;
        _incoming = null;
        incoming.Store.Dispose();
        catalog.Discard(incoming.Path);
        RepairFrom(incoming.From)?.Stage = RepairStage.Failed;
        trace.Emit(new TraceEvent(TraceKind.SnapshotReceiveFinished, incoming.Snapshot.Index.Value, (ulong)incoming.Bytes, Detail: reason));
    }
}

/// <summary>
/// One snapshot that is being received. The record with the consistent index is written last, because a store without it is incomplete and never used.
/// </summary>
internal sealed class IncomingSnapshot(MemberId from, SnapshotPart.Manifest manifest, string path, IOrderedStore store)
{
    private readonly StoreBatch _batch = new();

    /// <summary>The start of a record that continues in the next chunk.</summary>
    private readonly ByteWriter _unfinished = new(0);
    private uint _sum;

    /// <summary>Zero at the end if the rows of the keys match the pairs.</summary>
    private long _balance;

    /// <summary>The highest revision in the records.</summary>
    private Revision _last = new(1);

    public MemberId From { get; } = from;

    public ulong Id { get; } = manifest.Id;

    public Term Term { get; } = manifest.Term;

    public SnapshotMetadata Snapshot { get; } = manifest.Snapshot;

    public string Path { get; } = path;

    public IOrderedStore Store { get; } = store;

    public ulong Next { get; private set; }

    /// <summary>The size of the written records.</summary>
    public long Bytes { get; private set; }

    public Instant LastProgress { get; set; }

    /// <summary>Writes the next chunk. False if the chunk is damaged.</summary>
    public bool TryWrite(SnapshotPart.Chunk chunk)
    {
        _sum = Crc32C.Append(_sum, chunk.Records.Span);
        if (_sum != chunk.Sum)
            return false;
        _batch.Clear();
        var records = chunk.Records.Span;
        if (_unfinished.WrittenCount > 0)
        {
            _unfinished.Write(records);
            records = _unfinished.WrittenSpan;
        }

        while (SnapshotContents.TryTake(ref records, out var key, out var value))
        {
            if (!key.SequenceEqual(MetaRecords.ConsistentKey))
                _batch.Put(key, value);
            if (!StoredRevisions.TryBalance(key, value, out var balance, out var revision))
                return false;
            _balance += balance;
            _last = revision > _last ? revision : _last;
        }

        if (records.Length > (chunk.IsLast ? 0 : RequestSizes.FrameBytesMax))
            return false;
        KeepUnfinished(records);
        if (_batch.Count > 0)
            Store.Write(_batch);
        Next++;
        Bytes += chunk.Records.Length;
        return true;
    }

    private void KeepUnfinished(ReadOnlySpan<byte> rest)
    {
        if (rest.Length == _unfinished.WrittenCount)
            return;
        var kept = rest.ToArray();
        _unfinished.Release();
        _unfinished.Write(kept);
    }

    /// <summary>
    /// Makes the store durable and complete. False if its data does not match the manifest or could not be read at a start. Such a
    /// store must never become the member's store, because every later start would fail.
    /// </summary>
    /// <param name="current">This member's current revision. A snapshot that it needs is not older.</param>
    public bool TryFinish(Revision current)
    {
        if (_balance != 0 || !SnapshotContents.IsReadable(Store, Snapshot.Membership))
            return false;
        // Compaction may have removed all of the last revisions, so that only its own mark is left.
        if (_last < current && StoredRevisions.ReadCompaction(Store).Scheduled < current)
            return false;
        Store.Flush();
        _batch.Clear();
        MetaRecords.PutConsistent(_batch, Snapshot.Index, Snapshot.Term);
        Store.Write(_batch);
        Store.Flush();
        return true;
    }
}
