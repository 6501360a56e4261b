using System.Runtime.InteropServices;
using KvStore.Benchmarks;
using KvStore.Protocol.Mvcc;
using static System.FormattableString;

namespace KvStore.Load.Tests;

/// <summary>
/// Compares the answers to numbered puts with the events of a watch, and with the store at the end. A put that has
/// failed without a refusal may have been applied, or not. Thread-safe.
/// </summary>
internal sealed class PutLedger(KeySpace keys)
{
    private const int ExamplesMax = 5;

    private readonly Lock _lock = new();
    private readonly List<Entry> _puts = [];
    private readonly long[] _acknowledgedRevisions = new long[keys.Count];

    public KeySpace Keys => keys;

    public void OnEnded(SentPut put)
    {
        lock (_lock)
        {
            ref var entry = ref EntryOf(put.Number);
            entry.Outcome = put.Outcome;
            if (put.Outcome != PutOutcome.Done)
                return;
            entry.Revision = put.Revision;
            ref var newest = ref _acknowledgedRevisions[put.Number % keys.Count];
            newest = Math.Max(newest, put.Revision);
        }
    }

    public void OnEvent(long number)
    {
        lock (_lock)
            EntryOf(number).Events++;
    }

    /// <summary>
    /// Describes the first few puts whose events are missing, duplicated or unexpected. The watch must have reached
    /// <c>revision</c>.
    /// </summary>
    public string[] FaultsOfEvents(long revision)
    {
        string? FaultOf(Entry put, int number) =>
            put switch
            {
                { Events: > 1 } => Invariant($"put {number} has {put.Events} events"),
                { Events: 1, Outcome: PutOutcome.Refused } => Invariant($"the refused put {number} has an event"),
                { Events: 0, Outcome: PutOutcome.Done } when put.Revision <= revision => Invariant(
                    $"the acknowledged put {number} has no event"
                ),
                _ => null,
            };
        lock (_lock)
            return [.. _puts.Select(FaultOf).OfType<string>().Take(ExamplesMax)];
    }

    /// <summary>Describes the first few stored keys that contradict the outcomes of the puts.</summary>
    public string[] FaultsOfStore(IEnumerable<KeyValue> stored)
    {
        var pairs = stored.ToDictionary(static pair => pair.Key);
        string? FaultOf(long acknowledged, int key)
        {
            var pair = pairs.GetValueOrDefault(keys.Key(key));
            if ((pair?.ModRevision ?? 0) < acknowledged)
                return Invariant($"key {key} lacks the put of revision {acknowledged}");
            if (pair is null)
                return null;
            var number = PutBodies.NumberOf(pair.Value.Span);
            var put = EntryOf(number);
            var isRight =
                put.Outcome == PutOutcome.Failed ? pair.ModRevision > acknowledged : put.Revision == pair.ModRevision;
            return isRight
                ? null
                : Invariant($"key {key} has put {number} ({put.Outcome}) at revision {pair.ModRevision}");
        }

        lock (_lock)
            return [.. _acknowledgedRevisions.Select(FaultOf).OfType<string>().Take(ExamplesMax)];
    }

    private ref Entry EntryOf(long number)
    {
        while (_puts.Count <= number)
            _puts.Add(default);
        return ref CollectionsMarshal.AsSpan(_puts)[(int)number];
    }

    /// <summary>The revision is 0 unless the put was acknowledged.</summary>
    private record struct Entry(PutOutcome Outcome, int Events, long Revision);
}
