using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// Checks that a read shows exactly the state of its revision, and that errors about compacted or future revisions are
/// true. Each state of a LocalCopy (a client's cache of a prefix) is checked like a read, and one client's copies must
/// never go back in time.
/// </summary>
internal sealed class ReadRules(EventHistory events, Evidence evidence)
{
    private readonly Dictionary<string, (Revision At, Entry Entry)> _lastCopyStates = [];

    public void OnAnswered(RangeRequest request, Revision current, RangeResponse response)
    {
        var at = request.Revision > 0 ? new Revision(request.Revision) : current;
        if (at > current)
            evidence.Fail($"a read of revision {at} was answered by a member at revision {current}");
        MustShow(request.Key.ToStringUtf8(), request.RangeEnd.ToStringUtf8(), at, response.Kvs);
        if (response.Count != response.Kvs.Count)
            evidence.Fail($"a read has {response.Kvs.Count} keys, and counts {response.Count}");
        if (at < current)
            evidence.Sometimes(Cases.PastRead);
    }

    public void OnCopyShown(OpenCall call, Revision at, RangeResponse state)
    {
        OnAnswered((RangeRequest)call.Asked.Message!, at, state);
        if (_lastCopyStates.TryGetValue(call.Asked.Client, out var last) && at < last.At)
        {
            evidence.Add(last.Entry);
            evidence.Fail($"a local copy went back from revision {last.At} to {at}");
        }

        _lastCopyStates[call.Asked.Client] = (at, call.Asked);
    }

    public void OnFailed(OpenCall call, Entry failure)
    {
        var request = (RangeRequest)call.Asked.Message!;
        var at = new Revision(request.Revision);
        if (Says(failure, EtcdErrors.Compacted.Text) && at >= events.Compacted)
            evidence.Fail($"revision {at} was called compacted, but nobody has compacted beyond {events.Compacted}");
        evidence.Add(call.HeardIn);
        if (Says(failure, EtcdErrors.FutureRevision.Text) && !request.Serializable && at <= call.HeardBefore)
            evidence.Fail($"revision {at} was called a future one, but somebody had heard of {call.HeardBefore}");
    }

    /// <summary>
    /// Checks that the pairs in a response, or a write's previous pairs, equal the range's state at a revision.
    /// </summary>
    public void MustShow(string key, string end, Revision at, IEnumerable<KeyValue> shown)
    {
        using var expected = events.StateAt(key, end, at).GetEnumerator();
        foreach (var keyValue in shown)
        {
            var shownKey = keyValue.Key.ToStringUtf8();
            var change = expected.MoveNext() ? expected.Current : null;
            if (keyValue.Equals(change?.KeyValue))
                continue;
            if (change is not null && string.CompareOrdinal(change.Key, shownKey) < 0)
                FailForMissing(change, at);
            evidence.Add(events.LastChange(shownKey, at));
            evidence.Fail(
                $"{shownKey} is shown as written at revision {keyValue.ModRevision}, which is not its state at {at}"
            );
        }

        if (expected.MoveNext())
            FailForMissing(expected.Current, at);
    }

    private static bool Says(Entry failure, string text) => failure.Text.Contains(text, StringComparison.Ordinal);

    private void FailForMissing(EventHistory.Change change, Revision at)
    {
        evidence.Add(change);
        evidence.Fail($"{change.Key} is not shown as of revision {at}, but it was put at {change.At.Main}");
    }
}
