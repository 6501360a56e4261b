using Google.Protobuf;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>What this member says about its state in a comparison, to itself and to the others. Any thread.</summary>
public sealed class StateAnswers(IKvNode node, NodeCalls calls, Histogram hashTimes, TimeProvider time)
{
    /// <summary>The keys at a revision. All releases know this call.</summary>
    internal const string KeysMethod = "hashkv";

    /// <summary>
    /// The whole state at a mark. The answer is empty if this member does not have it. Earlier releases answer without
    /// tables.
    /// </summary>
    internal const string StateMethod = "state-hash";

    /// <summary>A page of one table. Needs <see cref="Platform.PeerFeatures.ComparedTables"/>.</summary>
    internal const string RecordsMethod = "state-records";

    /// <summary>Several members may ask for one mark.</summary>
    private volatile Tuple<ulong, Task<StateHash?>>? _last;

    /// <summary>Whether this member has received its store from another one since a takeover.</summary>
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
        // The member that asks has applied the entry, so after this, this member has too.
        if (Mark(question.Id) is null)
            await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false);
        if (Mark(question.Id) is not { } mark)
            return null;
        var last = _last is { } known && known.Item1 == mark.Id ? known : Tuple.Create(mark.Id, HashAsync(mark));
        _last = last;
        if ((await last.Item2.ConfigureAwait(false))?.Clone() is not { } state)
            return null;
        // The store is marked as a copy before it is replaced, and that is read after the hash. So no hash of a copy
        // lacks it.
        state.Copied = IsCopy();
        // An earlier release asks with its own state, and compares the whole answer. Its hash of the tables covers what
        // may rightly differ, so it gets that one back, and compares only the keys.
        if (question.Revision == 0)
            return state;
        return new StateHash(question)
        {
            Revision = state.Revision,
            Compacted = state.Compacted,
            Keys = state.Keys,
            Copied = state.Copied,
        };
    }

    /// <summary>Null after a later compaction.</summary>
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

    /// <summary>Null if that state is gone.</summary>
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
