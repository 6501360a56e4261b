using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Answers a comparison's requests for this member's hashes and records, from peers or from itself. Thread-safe.
/// </summary>
public sealed class StateAnswers(IKvNode node, NodeCalls calls, Histogram hashTimes, TimeProvider time)
{
    /// <summary>The peer call that hashes the keys at a revision.</summary>
    internal const string KeysMethod = "hashkv";

    /// <summary>
    /// The peer call that hashes the whole state captured at a log entry (a mark). The answer is empty if this member
    /// lacks the mark or has compacted since.
    /// </summary>
    internal const string StateMethod = "state-hash";

    /// <summary>The peer call for one page of a table.</summary>
    internal const string RecordsMethod = "state-records";

    /// <summary>The peer call for the applied digest.</summary>
    internal const string DigestMethod = "state-digest";

    /// <summary>The ID and hash of the last requested state, cached because several members may ask for it.</summary>
    private volatile Tuple<ulong, Task<StateHash?>>? _last;

    /// <summary>True if this member received its store from another member since the takeover from etcd.</summary>
    public Func<bool> IsCopy { get; set; } = static () => false;

    internal async ValueTask<Reply> AnswerAsync(
        string method,
        ReadOnlyMemory<byte> request,
        CancellationToken cancellationToken
    ) =>
        method switch
        {
            KeysMethod => await HashKeysAsync(HashKVRequest.Parser.ParseFrom(request.Span).Revision, cancellationToken)
                .ConfigureAwait(false),
            StateMethod => new Reply
            {
                Body = (
                    await StateAsync(StateHash.Parser.ParseFrom(request.Span)).ConfigureAwait(false)
                )?.ToByteArray(),
            },
            DigestMethod => new Reply { Body = Digest().ToByteArray() },
            _ => Records(StateRecordsRequest.Parser.ParseFrom(request.Span)) is { } page
                ? new Reply { Body = page.ToByteArray() }
                : new Reply { Error = Protocol.EtcdErrors.Compacted },
        };

    internal static StateHash StateOf(HashKVResponse keys) =>
        new()
        {
            Revision = keys.HashRevision,
            Compacted = Math.Max(keys.CompactRevision, 0),
            Keys = keys.Hash,
        };

    private async ValueTask<Reply> HashKeysAsync(long revision, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        var reply = await calls
            .AskUnlessCanceledAsync(
                new NodeRequest.HashKv(new Revision(revision), IsForMembers: true),
                cancellationToken
            )
            .ConfigureAwait(false);
        if (reply.Error is null)
            hashTimes.Observe(time.GetElapsedTime(started));
        return reply;
    }

    private async Task<StateHash?> StateAsync(StateHash question)
    {
        // Catch up if the state is not captured yet. The asking member has applied the capturing entry, so a
        // linearizable read suffices.
        if (Mark(question.Id) is null)
            await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false);
        if (Mark(question.Id) is not { } mark)
            return null;
        var last = _last is { } known && known.Item1 == mark.Id ? known : Tuple.Create(mark.Id, HashAsync(mark));
        _last = last;
        if ((await last.Item2.ConfigureAwait(false))?.Clone() is not { } state)
            return null;
        // Read IsCopy after hashing. It becomes true before the store is replaced, so every hash of a copied store has
        // Copied set.
        state.Copied = IsCopy();
        return state;
    }

    /// <summary>Hashes the captured state; null if a compaction has happened since.</summary>
    private async Task<StateHash?> HashAsync(StateMark mark)
    {
        var reply = await HashKeysAsync(mark.Revision.Value, CancellationToken.None).ConfigureAwait(false);
        if (
            reply.Error is not null
            || StateOf(HashKVResponse.Parser.ParseFrom(reply.Body.Span)) is not { } state
            || state.Compacted != mark.Compacted.Value
        )
            return null;
        return new StateHash(state)
        {
            Id = mark.Id,
            AuthRevision = mark.Auth.Revision.Value,
            TableHashes = { ComparedTables.HashesOf(mark) },
        };
    }

    private StateDigest Digest()
    {
        var digest = new StateDigest();
        foreach (var point in node.Applied.Digest)
            digest.Checksums[point.Index.Value] = point.Checksum;
        return digest;
    }

    /// <summary>One page of a table; null if this member no longer has the requested state.</summary>
    private StateRecords? Records(StateRecordsRequest request)
    {
        if (request.Table != ComparedTables.Keys)
            return Mark(request.Id) is { } mark ? ComparedTables.Page(mark, request.Table, request.From) : null;
        using var view = node.OpenView();
        var isKept =
            view.Compacted.Value == request.Compacted
            && request.Revision >= request.Compacted
            && request.Revision <= view.Current.Value;
        return isKept
            ? ComparedTables.Page(view.BeginHash(new Revision(request.Revision), isForMembers: true), request.From)
            : null;
    }

    private StateMark? Mark(ulong id) => node.Applied.Marks.LastOrDefault(mark => mark.Id == id);
}
