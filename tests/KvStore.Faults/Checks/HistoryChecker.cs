using KvStore.Grpc;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>What the checker says about a history.</summary>
/// <param name="Contradiction">The first contradiction, or null if there is none.</param>
/// <param name="Evidence">The entries that contradict each other.</param>
/// <param name="Reached">How often the history had each of the cases that the checker counts.</param>
internal sealed record Judgment(
    string? Contradiction,
    IReadOnlyList<Entry> Evidence,
    IReadOnlyDictionary<string, long> Reached
)
{
    public string Describe() =>
        string.Join('\n', Evidence.Select(EntryText.Of).Prepend($"CONTRADICTION: {Contradiction}"));
}

/// <summary>
/// Checks the history of real clients with the simulator's checkers. Revisions order the writes, so no search is
/// needed. The first pass reads the changes from the witness, a client that watches all keys. The second pass checks
/// each call against those changes, in real-time order. Only the changes stay in memory.
/// </summary>
internal sealed class HistoryChecker
{
    /// <summary>
    /// These status codes guarantee that a write had no effect. After any other code, the outcome is unknown.
    /// </summary>
    private static readonly StatusCode[] _refusals =
    [
        StatusCode.InvalidArgument,
        StatusCode.NotFound,
        StatusCode.FailedPrecondition,
        StatusCode.OutOfRange,
        StatusCode.ResourceExhausted,
    ];

    private readonly Evidence _evidence = new();
    private readonly Dictionary<long, OpenCall> _open = [];
    private readonly Dictionary<long, (WatchChecker Checker, Entry? Last)> _watches = [];
    private readonly EventHistory _events;
    private readonly RevisionHistory _order;
    private readonly ReadRules _reads;
    private readonly PutRules _puts;
    private readonly DeleteRules _deletes;
    private readonly LeaseRules _leases;
    private readonly ExpiryRules _expiries;
    private readonly TryLockRules _tryLocks;
    private readonly bool _isComplete;

    /// <summary>The entry in which a client first heard of the latest revision.</summary>
    private Entry? _heardIn;

    private HistoryChecker(bool isComplete)
    {
        _isComplete = isComplete;
        _events = new EventHistory(_evidence);
        _order = new RevisionHistory(_evidence);
        _reads = new ReadRules(_events, _evidence);
        _puts = new PutRules(_events, _order, _reads, _evidence);
        _deletes = new DeleteRules(_events, _reads, _evidence);
        _leases = new LeaseRules(_events, _evidence);
        _expiries = new ExpiryRules(_events, _evidence);
        _tryLocks = new TryLockRules(_events, _evidence);
    }

    /// <param name="history">The recorded entries, which are enumerated up to three times.</param>
    /// <param name="isComplete">
    /// Whether the witness has seen the last revision. If not, answers from later revisions are checked only for their
    /// order.
    /// </param>
    public static Judgment Judge(IEnumerable<Entry> history, bool isComplete)
    {
        var checker = new HistoryChecker(isComplete);
        var evidence = checker._evidence;
        try
        {
            checker.Check(history);
            return new Judgment(null, [], evidence.Reached);
        }
        catch (ContradictionException found)
        {
            return new Judgment(found.Message, [.. evidence.Select(history)], evidence.Reached);
        }
    }

    private void Check(IEnumerable<Entry> history)
    {
        Entry? last = null;
        foreach (var entry in history)
        {
            if (entry is not { Client: Entry.Witness, Message: WatchResponse { Events.Count: > 0 } response })
                continue;
            Begin(entry);
            _evidence.Add(last);
            _events.OnWatched(response.Events);
            last = entry;
        }

        _puts.IndexChanges();
        foreach (var entry in history)
        {
            Begin(entry);
            if (entry.Step == Step.Asked)
                OnAsked(entry);
            else if (entry.Step == Step.Failed)
                OnFailed(entry);
            else if (entry.Message is WatchResponse response)
                OnWatchResponse(entry, response);
            else if (entry.Step == Step.Answered)
                OnAnswered(entry);
        }

        _puts.CheckAllWereAsked();
        _deletes.CheckAllWereAsked();
    }

    private void Begin(Entry entry)
    {
        _evidence.Clear();
        _evidence.Add(entry);
    }

    private void OnAsked(Entry entry)
    {
        var isWrite = entry.Method is Method.Put or Method.ExpiringPut;
        var call = new OpenCall(entry, _order.Begin(isWrite), _order.Heard, _heardIn);
        _open.Add(entry.Call, call);
        if (entry.Method == Method.ExpiringPut)
            _expiries.OnAsked(entry);
        switch (entry.Message)
        {
            case PutRequest or TxnRequest:
                _puts.OnAsked(call);
                break;
            case DeleteRangeRequest:
                _deletes.OnAsked(call);
                break;
            case CompactionRequest compaction:
                _events.OnCompacted(new Revision(compaction.Revision));
                break;
            case LeaseRevokeRequest revoke:
                _leases.OnRevokeAsked(revoke.ID);
                break;
            case WatchCreateRequest watch:
                var checker = new WatchChecker(
                    _evidence,
                    _events,
                    $"{entry.Call}",
                    watch.Key.ToStringUtf8(),
                    watch.RangeEnd.ToStringUtf8(),
                    default,
                    watch.PrevKv
                );
                checker.StartAt(new Revision(watch.StartRevision));
                _watches.Add(entry.Call, (checker, null));
                break;
        }
    }

    private void OnFailed(Entry entry)
    {
        _open.Remove(entry.Call, out var call);
        _order.Forget(call!.Request);
        _watches.Remove(entry.Call);
        var isRefused = _refusals.Contains(entry.Code);
        if (entry.Method is Method.Put or Method.Txn or Method.ExpiringPut or Method.Update)
            _puts.OnFailed(call, isRefused);
        else if (entry.Method == Method.DeleteRange && isRefused)
            _deletes.OnRefused(call);
        else if (entry.Method == Method.Range)
            _reads.OnFailed(call, entry);
    }

    private void OnAnswered(Entry entry)
    {
        _open.Remove(entry.Call, out var call);
        var at = RevisionOf(entry);
        var isLinearizable =
            call!.Asked.Message
            is PutRequest
                or TxnRequest
                or DeleteRangeRequest
                or RangeRequest { Serializable: false };
        var heard = _order.Heard;
        if (isLinearizable)
        {
            _evidence.Add(call.HeardIn);
            _order.OnAnswer(call.Request, at);
            Begin(entry);
        }

        _order.Forget(call.Request);
        _order.OnHeard(at);
        if (_order.Heard > heard)
            _heardIn = entry;
        if (!IsKnown(at))
            return;
        switch (entry.Message)
        {
            case PutResponse put:
                _puts.OnWritten(call, at, put);
                break;
            case TxnResponse txn:
                _puts.OnAnswered(call, at, txn);
                break;
            case DeleteRangeResponse delete:
                _deletes.OnAnswered(call, at, delete);
                break;
            case RangeResponse holder when entry.Method == Method.TryLock:
                _tryLocks.OnAnswered(call, at, holder);
                break;
            case RangeResponse state when entry.Method == Method.Copy:
                _reads.OnCopyShown(call, at, state);
                break;
            case RangeResponse range:
                _reads.OnAnswered((RangeRequest)call.Asked.Message!, at, range);
                break;
            case LeaseGrantResponse grant:
                _leases.OnPromised(grant.ID, call.Asked, grant.TTL);
                break;
            case LeaseKeepAliveResponse renewal:
                _leases.OnPromised(renewal.ID, call.Asked, renewal.TTL);
                break;
            case LeaseRevokeResponse:
                _leases.MustHaveNoKeys(((LeaseRevokeRequest)call.Asked.Message!).ID, at);
                break;
        }
    }

    private void OnWatchResponse(Entry entry, WatchResponse response)
    {
        // Skip responses that only confirm or refuse a watch. The start revision is known from the request, and a
        // member is allowed to refuse a watch.
        if (response.CompactRevision == 0 && (response.Created || response.Canceled))
            return;
        var at = response.Events.Count > 0 ? new Revision(response.Events[^1].Kv.ModRevision) : RevisionOf(entry);
        if (at > _order.Heard)
            _heardIn = entry;
        _order.OnHeard(at);
        if (entry.Client == Entry.Witness)
        {
            _leases.OnWitnessed(entry, response.Events);
            _expiries.OnWitnessed(entry, response.Events);
        }

        if (!IsKnown(at))
            _watches.Remove(entry.Call);
        if (!_watches.TryGetValue(entry.Call, out var watch))
            return;
        Begin(entry);
        _evidence.Add(watch.Last);
        watch.Checker.On(response);
        _watches[entry.Call] = (watch.Checker, entry);
    }

    private bool IsKnown(Revision at)
    {
        if (at > _events.Known && _isComplete)
            _evidence.Fail($"a client was told of revision {at}, but the history ends at {_events.Known}");
        return at <= _events.Known;
    }

    /// <summary>
    /// Returns the revision in a response's header. Returns zero for a grant, a renewal or a compaction, whose header
    /// guarantees nothing.
    /// </summary>
    private static Revision RevisionOf(Entry entry)
    {
        var header = entry.Message switch
        {
            PutResponse put => put.Header,
            TxnResponse txn => txn.Header,
            DeleteRangeResponse delete => delete.Header,
            RangeResponse range => range.Header,
            LeaseRevokeResponse revoke => revoke.Header,
            WatchResponse watch => watch.Header,
            _ => null,
        };
        return new Revision(header?.Revision ?? 0);
    }
}
