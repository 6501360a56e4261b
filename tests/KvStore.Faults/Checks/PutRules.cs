using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// The rules for puts, alone or in a transaction with one comparison. Each value contains the number of the call that
/// wrote it, so the rules also cover unanswered calls: a put takes effect at most once, after it was sent, and only if
/// its comparison holds. A put under a lock takes effect only while its holder is the first in the lock's queue.
/// </summary>
internal sealed class PutRules(EventHistory events, RevisionHistory order, ReadRules reads, Evidence evidence)
{
    private readonly Dictionary<long, EventHistory.Change> _changeOfCall = [];
    private readonly Dictionary<string, int> _keyNumbers = [];
    private readonly HashSet<long> _unasked = [];

    /// <summary>Maps each put that took effect to the call that sent it.</summary>
    public void IndexChanges()
    {
        for (var position = 0; events.At(position) is { } change; position++)
        {
            evidence.Clear();
            evidence.Add(change);
            MustFollowPrevious(change);
            if (change.IsDelete || Keys.Has(change.Key, Keys.Locks))
                continue;
            var call = Keys.WriterOf(change.KeyValue.Value);
            evidence.Add(_changeOfCall.GetValueOrDefault(call));
            order.OnWritten(NumberOf(change.Key), change.At.Main, (ulong)call);
            _changeOfCall[call] = change;
            _unasked.Add(call);
        }
    }

    public void OnAsked(OpenCall call)
    {
        if (!_changeOfCall.TryGetValue(call.Asked.Call, out var change))
            return;
        _unasked.Remove(call.Asked.Call);
        evidence.Add(change);
        var put = PutOf(call);
        var stored = change.KeyValue;
        var hasItsLease = call.Asked.Method == Method.ExpiringPut ? stored.Lease != 0 : stored.Lease == put.Lease;
        if (stored.Key != put.Key || stored.Value != put.Value || !hasItsLease)
            evidence.Fail($"revision {change.At.Main} has another key, value or lease than its put");
        if (change.At.Main <= call.HeardBefore)
        {
            evidence.Add(call.HeardIn);
            evidence.Fail(
                $"a put took effect at revision {change.At.Main}, but before it was asked somebody had heard of {call.HeardBefore}"
            );
        }

        if (call.Asked.Message is not TxnRequest { Compare: [var comparison] })
            return;
        var before = new Revision(change.At.Main.Value - 1);
        if (!Holds(comparison, before))
            evidence.Fail($"a transaction wrote at revision {change.At.Main}, but its comparison did not hold");
        evidence.Sometimes(Cases.Swap);
        if (Keys.Has(comparison.Key.ToStringUtf8(), Keys.Locks))
            MustBeFirstInQueue(comparison.Key.ToStringUtf8(), before);
    }

    public void OnWritten(OpenCall call, Revision at, PutResponse response)
    {
        var key = PutOf(call).Key.ToStringUtf8();
        evidence.Add(_changeOfCall.GetValueOrDefault(call.Asked.Call));
        evidence.Add(events.At(events.PositionOf(at)));
        events.MustContain(at, key, isDelete: false);
        order.OnWritten(NumberOf(key), at, (ulong)call.Asked.Call);
        // Check prev_kv, except for the .NET client's put with a time to live, which does not return it.
        if (call.Asked.Method != Method.ExpiringPut)
            reads.MustShow(key, "", new Revision(at.Value - 1), response.PrevKv is null ? [] : [response.PrevKv]);
    }

    public void OnAnswered(OpenCall call, Revision at, TxnResponse response)
    {
        if (response.Succeeded)
        {
            OnWritten(call, at, response.Responses[0].ResponsePut);
            return;
        }

        var request = (TxnRequest)call.Asked.Message!;
        MustNotHaveHappened(call, "its comparison failed");
        if (Holds(request.Compare[0], at))
            evidence.Fail($"a comparison failed at revision {at}, where it held");
        reads.OnAnswered(request.Failure[0].RequestRange, at, response.Responses[0].ResponseRange);
        evidence.Sometimes(Cases.FailedSwap);
    }

    public void OnFailed(OpenCall call, bool isRefused)
    {
        if (isRefused)
        {
            MustNotHaveHappened(call, "it was refused");
            if (call.Asked.Method == Method.Update)
                evidence.Sometimes(Cases.RepeatedUpdate);
            return;
        }

        evidence.Sometimes(Cases.UnansweredWrite);
        if (_changeOfCall.ContainsKey(call.Asked.Call))
            evidence.Sometimes(Cases.UnansweredWriteDone);
    }

    public void CheckAllWereAsked()
    {
        if (_unasked.Count == 0)
            return;
        var change = _changeOfCall[_unasked.First()];
        evidence.Clear();
        evidence.Add(change);
        evidence.Fail($"{change.Key} has a value at revision {change.At.Main} that nobody has written");
    }

    private static PutRequest PutOf(OpenCall call) =>
        call.Asked.Message as PutRequest ?? ((TxnRequest)call.Asked.Message!).Success[0].RequestPut;

    private void MustFollowPrevious(EventHistory.Change change)
    {
        var previous = change.Previous is { IsDelete: false } ? change.Previous.KeyValue : null;
        var follows = change.IsDelete
            ? previous is not null
            : change.KeyValue.Version == (previous?.Version ?? 0) + 1
                && change.KeyValue.CreateRevision == (previous?.CreateRevision ?? change.At.Main.Value);
        if (follows)
            return;
        evidence.Add(change.Previous);
        evidence.Fail($"the change of {change.Key} at revision {change.At.Main} does not follow from the one before");
    }

    private void MustNotHaveHappened(OpenCall call, string answer)
    {
        if (!_changeOfCall.TryGetValue(call.Asked.Call, out var change))
            return;
        evidence.Add(change);
        evidence.Fail($"a write took effect at revision {change.At.Main}, but its client was told that {answer}");
    }

    private void MustBeFirstInQueue(string key, Revision at)
    {
        var queue = key[..(key.LastIndexOf('/') + 1)];
        var first = events.StateAt(queue, Keys.EndOf(queue), at).MinBy(static place => place.KeyValue.CreateRevision);
        evidence.Add(first);
        if (first?.Key != key)
            evidence.Fail($"{key} wrote under its lock at revision {at.Next}, while {first?.Key} held the lock");
        evidence.Sometimes(Cases.WriteUnderLock);
    }

    /// <summary>The workload only asks whether a key has a given revision of creation or of modification.</summary>
    private bool Holds(Compare comparison, Revision at)
    {
        var change = events.LastChange(comparison.Key.ToStringUtf8(), at);
        evidence.Add(change);
        var stored = change is { IsDelete: false } ? change.KeyValue : null;
        return comparison.Target == Compare.Types.CompareTarget.Create
            ? comparison.CreateRevision == (stored?.CreateRevision ?? 0)
            : comparison.ModRevision == (stored?.ModRevision ?? 0);
    }

    private int NumberOf(string key)
    {
        _keyNumbers.TryAdd(key, _keyNumbers.Count);
        return _keyNumbers[key];
    }
}
