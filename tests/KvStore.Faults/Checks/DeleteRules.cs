using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.Simulation;

namespace KvStore.Faults;

/// <summary>
/// Checks that each deletion of a key under "shared/" was caused by a distinct call. A delete carries no value that
/// identifies its call. So a deletion whose revision is in no response is attributed to the oldest unanswered delete of
/// its key.
/// </summary>
internal sealed class DeleteRules(EventHistory events, ReadRules reads, Evidence evidence)
{
    private readonly Dictionary<long, OpenCall> _unanswered = [];
    private readonly Dictionary<Revision, Entry> _claimed = [];

    public void OnAsked(OpenCall call) => _unanswered.Add(call.Asked.Call, call);

    public void OnRefused(OpenCall call) => _unanswered.Remove(call.Asked.Call);

    public void OnAnswered(OpenCall call, Revision at, DeleteRangeResponse response)
    {
        _unanswered.Remove(call.Asked.Call);
        if (response.Deleted == 0)
        {
            reads.MustShow(KeyOf(call), "", at, []);
            return;
        }

        evidence.Add(events.At(events.PositionOf(at)));
        events.MustContain(at, KeyOf(call), isDelete: true);
        reads.MustShow(KeyOf(call), "", new Revision(at.Value - 1), response.PrevKvs);
        if (at > call.HeardBefore && _claimed.TryAdd(at, call.Asked))
            return;
        evidence.Add(_claimed.GetValueOrDefault(at) ?? call.HeardIn);
        evidence.Fail($"a delete claims revision {at}, which belongs to another call");
    }

    public void CheckAllWereAsked()
    {
        var candidates = _unanswered
            .Values.GroupBy(KeyOf, static call => call.HeardBefore)
            .ToDictionary(static calls => calls.Key, static calls => new Queue<Revision>(calls.Order()));
        for (var position = 0; events.At(position) is { } change; position++)
        {
            if (!change.IsDelete || !Keys.Has(change.Key, Keys.Shared) || _claimed.ContainsKey(change.At.Main))
                continue;
            if (
                candidates.TryGetValue(change.Key, out var calls)
                && calls.TryDequeue(out var heardBefore)
                && heardBefore < change.At.Main
            )
                continue;
            evidence.Clear();
            evidence.Add(change);
            evidence.Fail(
                $"{change.Key} was deleted at revision {change.At.Main}, and no call is left that can have done it"
            );
        }
    }

    private static string KeyOf(OpenCall call) => ((DeleteRangeRequest)call.Asked.Message!).Key.ToStringUtf8();
}
