using System.Globalization;
using System.Text;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// The queue of a lock or an election, with the same keys as in etcd's client, so that both can wait in it. Each session has a key `name/lease-in-hex` with its
/// lease. The oldest key is the first in the queue. Each session watches only the key before its own, so that a release wakes only one session.
/// </summary>
/// <remarks>
/// All operations are repeated while members are unavailable. This does no harm, because only this session uses its key: entering again finds the same key, and
/// leaving deletes only that key.
/// There is one known problem: if a caller cancels while the write of its key is on the way, the key may be created after it was deleted. Then it stays in the
/// queue until its session ends. A lock with its own session ends it at once.
/// </remarks>
internal sealed class SessionQueue(Session session, KvBytes name)
{
    /// <summary>How long to try to leave the queue. After that, the key stays until its lease ends.</summary>
    private static readonly TimeSpan LeaveLimit = TimeSpan.FromSeconds(2);

    private readonly KvCalls _kv = session.Client.Kv;
    private readonly KeyRange _line = KeyRange.Prefix(PrefixOf(name));

    private ByteString Key { get; } = ByteString.CopyFrom(
        [.. PrefixOf(name).Span, .. Encoding.ASCII.GetBytes(session.Lease.Value.ToString("x", CultureInfo.InvariantCulture))]);

    /// <summary>The prefix of all keys in a queue.</summary>
    public static KvBytes PrefixOf(KvBytes name) => KvBytes.FromBytes([.. name.Span, (byte)'/']);

    /// <summary>Enters the queue and waits until this session is the first. After a cancellation or an error, the session leaves the queue.</summary>
    public async Task<SessionQueueEntry> WaitAsync(KvBytes value, CancellationToken cancellationToken)
    {
        EnterOnce();
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, session.Lost);
        try
        {
            var (entry, _) = await EnterAsync(value, waiting.Token).ConfigureAwait(false);
            while (await BeforeAsync(entry, waiting.Token).ConfigureAwait(false) is var (predecessor, revision))
                await UntilDeletedAsync(predecessor, revision, waiting.Token).ConfigureAwait(false);
            // The key may have been deleted while waiting. Then another session is the first.
            return await IsThereAsync(entry, waiting.Token).ConfigureAwait(false) ? entry : throw Gone();
        }
        catch (Exception failed)
        {
            await LeaveAsync().ConfigureAwait(false);
            cancellationToken.ThrowIfCancellationRequested();
            session.Client.Sender.ThrowIfDisposed();
            if (session.Lost.IsCancellationRequested)
                throw Gone(failed);
            throw;
        }
    }

    /// <summary>Enters the queue only if this session is the first.</summary>
    public async Task<SessionQueueEntry?> TryAsync(KvBytes value, CancellationToken cancellationToken)
    {
        EnterOnce();
        try
        {
            var (entry, isFirst) = await EnterAsync(value, cancellationToken).ConfigureAwait(false);
            if (isFirst)
                return entry;
            await LeaveAsync().ConfigureAwait(false);
            return null;
        }
        catch
        {
            await LeaveAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Leaves the queue. If no member answers in time, the key stays until its lease ends.
    /// </summary>
    public async Task LeaveAsync()
    {
        using var limit = new CancellationTokenSource(LeaveLimit, session.Client.Options.Time);
        try
        {
            await RepeatAsync(() => _kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Key }, limit.Token), limit.Token).ConfigureAwait(false);
        }
        catch (Exception failed) when (failed is GrpcException or OperationCanceledException or ObjectDisposedException)
        {
            // the key ends with its lease
        }
        finally
        {
            session.Leave(name);
        }
    }

    /// <summary>Repeats an operation while members are unavailable.</summary>
    public async Task<T> RepeatAsync<T>(Func<Task<T>> act, CancellationToken cancellationToken)
    {
        for (var pauses = 0; ; pauses++)
        {
            try
            {
                return await act().ConfigureAwait(false);
            }
            catch (GrpcException away) when (away.Code == StatusCode.Unavailable)
            {
                await Task.Delay(BackOff.After(pauses, session.Client.Options.ResumePause), session.Client.Options.Time, cancellationToken).ConfigureAwait(false);
            }
        }
    }

    public PlaceLostException Gone(Exception? inner = null) =>
        new($"lost the place in the queue of {name}: its key was deleted, or its session ({session.Lease}) has ended", inner);

    private void EnterOnce()
    {
        if (!session.TryEnter(name))
            throw new InvalidOperationException($"the session is already in the queue of {name}; use another session");
    }

    private async Task<(SessionQueueEntry Entry, bool IsFirst)> EnterAsync(KvBytes value, CancellationToken cancellationToken)
    {
        var put = Operation.Put(Key, value, new PutOptions { Lease = session.Lease }).Request;
        var first = Operation.GetRange(_line, new RangeOptions { OrderBy = KeyOrder.CreateRevision, EntriesMax = 1 }).Request;
        var request = new TxnRequest
        {
            Compare = { Condition.Missing(Key).Compare },
            Success = { put, first },
            // If the call is repeated, it finds the existing key.
            Failure = { put, first, Operation.Get(Key).Request },
        };
        var answer = await RepeatAsync(() => _kv.TxnAsync(request, cancellationToken), cancellationToken).ConfigureAwait(false);
        var created = answer.Succeeded ? answer.Header.Revision : answer.Responses[2].ResponseRange.Kvs[0].CreateRevision;
        var head = answer.Responses[1].ResponseRange.Kvs;
        return (new SessionQueueEntry(Key, new Revision(created)), head.Count == 0 || head[0].CreateRevision >= created);
    }

    private async Task<(ByteString Key, Revision Seen)?> BeforeAsync(SessionQueueEntry entry, CancellationToken cancellationToken)
    {
        var request = new RangeRequest
        {
            Key = _line.Key,
            RangeEnd = _line.End,
            SortTarget = RangeRequest.Types.SortTarget.Create,
            SortOrder = RangeRequest.Types.SortOrder.Descend,
            Limit = 1,
            MaxCreateRevision = entry.Created.Value - 1,
        };
        var answer = await _kv.RangeAsync(request, cancellationToken).ConfigureAwait(false);
        return answer.Kvs.Count == 0 ? null : (answer.Kvs[0].Key, new Revision(answer.Header.Revision));
    }

    private async Task UntilDeletedAsync(ByteString key, Revision seen, CancellationToken cancellationToken)
    {
        var options = new WatchOptions { From = seen.Next, IgnoresPuts = true };
        try
        {
            await foreach (var batch in session.Client.Watch.WatchAsync(KeyRange.One(key), options, cancellationToken).ConfigureAwait(false))
            {
                if (!batch.IsProgress)
                    return;
            }
        }
        catch (CompactedException)
        {
            // The caller checks the queue again afterwards.
        }
    }

    private async Task<bool> IsThereAsync(SessionQueueEntry entry, CancellationToken cancellationToken)
    {
        var answer = await _kv.RangeAsync(new RangeRequest { Key = Key }, cancellationToken).ConfigureAwait(false);
        return answer.Kvs is [{ CreateRevision: var created }] && created == entry.Created.Value;
    }
}

/// <summary>An entry in a queue. Its creation revision defines the order, and shows whether the key was created again.</summary>
internal readonly record struct SessionQueueEntry(ByteString Key, Revision Created)
{
    public Condition IsHeld => Condition.CreateRevision(KeyRange.One(Key)).Is(Created);
}

/// <summary>
/// A lock or a leadership was lost or not acquired, because the session ended or the key was deleted. Another client may have it now.
/// </summary>
public sealed class PlaceLostException : Exception
{
    /// <param name="message">The message.</param>
    /// <param name="inner">The cause, or null.</param>
    public PlaceLostException(string message, Exception? inner = null)
        : base(message, inner)
    {
    }
}
