using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>
/// Computes the hashes of the key space that clients or members request (HashKV), one after the other and in small
/// steps.
/// </summary>
/// <remarks>
/// An open view keeps a later compaction from finishing. So a hash opens its view only when it starts, and is abandoned
/// when its caller leaves.
/// </remarks>
internal sealed class KvHashQueue(NodeOptions options, IReplies<Reply> replies)
{
    // Field numbers of HashKVResponse.
    private const int HashField = 2;
    private const int CompactRevisionField = 3;
    private const int HashRevisionField = 4;

    private readonly List<(RequestId Request, NodeRequest.HashKv Hash)> _waiting = [];
    private Job? _running;

    public bool HasWork => _running is not null || _waiting.Count > 0;

    public void Add(RequestId request, NodeRequest.HashKv hash)
    {
        if (_waiting.Count >= options.WaitingHashesMax)
            _waiting.RemoveAll(waiting => !options.Applier.IsAwaitedHere(waiting.Request));
        if (_waiting.Count >= options.WaitingHashesMax)
        {
            replies.Complete(request, Reply.Refused(request, Overload.Hashes.Error));
            return;
        }

        _waiting.Add((request, hash));
        replies.Prolong(request);
    }

    public void Advance(MvccStore store)
    {
        if (_running is not null && !options.Applier.IsAwaitedHere(_running.Request))
            EndRunning();
        while (_running is null && _waiting is [var next, ..])
        {
            _waiting.RemoveAt(0);
            if (options.Applier.IsAwaitedHere(next.Request))
                _running = Begin(next.Request, next.Hash, store);
        }

        if (_running is null)
            return;
        try
        {
            if (!_running.Hash.Next(options.HashRevisionsMax, options.HashBytesMax))
                return;
            Answer(_running);
        }
        catch (StorageException)
        {
            RefuseAsUnreadable(_running.Request);
        }

        EndRunning();
    }

    /// <summary>Answers all requests as if their hashes had met damage.</summary>
    public void RefuseAll()
    {
        foreach (var (request, _) in _waiting)
            RefuseAsUnreadable(request);
        _waiting.Clear();
        if (_running is not null)
            RefuseAsUnreadable(_running.Request);
        EndRunning();
    }

    public void Close() => EndRunning();

    private void RefuseAsUnreadable(RequestId request) =>
        replies.Complete(request, Reply.Refused(request, KvStoreErrors.StoreUnreadable));

    /// <summary>Returns null if the request was refused.</summary>
    private Job? Begin(RequestId request, NodeRequest.HashKv hash, MvccStore store)
    {
        var at = hash.At;
        var view = store.OpenView();
        EtcdError? error = null;
        if (at > view.Current)
            error = EtcdErrors.FutureRevision;
        else if (at > Revision.Zero && at < view.Compacted)
            error = EtcdErrors.Compacted;
        if (error is null)
            return new Job(request, view, view.BeginHash(at > Revision.Zero ? at : Revision.Zero, hash.IsForMembers));
        replies.Complete(
            request,
            new Reply
            {
                Request = request,
                Error = error,
                Revision = view.Current,
            }
        );
        view.Dispose();
        return null;
    }

    private void Answer(Job job)
    {
        var body = new ByteWriter(32);
        body.WriteInt64Field(HashField, job.Hash.Value);
        body.WriteInt64Field(CompactRevisionField, job.Hash.CompactRevision);
        body.WriteInt64Field(HashRevisionField, job.Hash.Revision.Value);
        replies.Complete(
            job.Request,
            new Reply
            {
                Request = job.Request,
                Body = body.WrittenMemory,
                Revision = job.View.Current,
            }
        );
    }

    private void EndRunning()
    {
        _running?.View.Dispose();
        _running = null;
    }

    private sealed record Job(RequestId Request, MvccView View, KvHash Hash);
}
