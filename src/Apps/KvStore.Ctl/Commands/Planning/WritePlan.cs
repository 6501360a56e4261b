using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>
/// Compares wanted keys, from the archive or from a file, with those of the running cluster. It writes nothing.
/// </summary>
internal sealed class WritePlan(Invocation call, PlanLeases leases, bool deletesOthers, bool putsWithoutLease)
{
    /// <summary>Whether the steps get <see cref="PlannedStep.Now"/>, which takes memory.</summary>
    public bool KeepsCurrentValues { get; init; }

    /// <summary>
    /// Returns a step for each key that is wanted or exists in the range, in key order. It reads without pinning a
    /// revision, which could be compacted meanwhile. That is safe: each write checks its key's mod revision.
    /// </summary>
    /// <param name="wanted">Sorted by key, and all within the range.</param>
    /// <param name="range">The keys of the cluster to compare.</param>
    public async IAsyncEnumerable<PlannedStep> CompareAsync(IEnumerable<KeyRecord> wanted, KeyRange range)
    {
        using var rest = wanted.GetEnumerator();
        var hasNext = rest.MoveNext();
        var request = new RangeRequest { Key = range.Key, RangeEnd = range.End };
        await foreach (var page in call.Pages(PageSizes.Small).ReadAsync(request, pinsRevision: false, call.Stopping))
        {
            foreach (var now in page.Kvs)
            {
                for (; hasNext && ArchivedKeys.Compare(rest.Current.Key, now.Key) < 0; hasNext = rest.MoveNext())
                    yield return await StepAsync(rest.Current, now: null);
                if (hasNext && rest.Current.Key == now.Key)
                {
                    yield return await StepAsync(rest.Current, now);
                    hasNext = rest.MoveNext();
                }
                else
                {
                    yield return Step(await ActionForUnwantedAsync(now), now.Key, now);
                }
            }
        }

        for (; hasNext; hasNext = rest.MoveNext())
            yield return await StepAsync(rest.Current, now: null);
    }

    private async ValueTask<PlannedAction> ActionForUnwantedAsync(KeyValue now)
    {
        if (!deletesOthers)
            return PlannedAction.Keep;
        return await leases.IsHeldAsync(now, wanted: null) ? PlannedAction.Held : PlannedAction.Delete;
    }

    private async ValueTask<PlannedStep> StepAsync(KeyRecord wanted, KeyValue? now)
    {
        var pair = wanted.Pair;
        var hasSameValue = pair.Value == now?.Value;
        if (hasSameValue && (leases.HasLeaseOf(now!, pair) || await leases.IsGoneAsync(wanted)))
            return Step(PlannedAction.None, pair.Key, now);
        var isLeaseGone = await leases.IsGoneAsync(wanted);
        var put = now is null ? PlannedAction.Create : PlannedAction.Change;
        if (await leases.IsHeldAsync(now, pair))
            put = PlannedAction.Held;
        return Step(isLeaseGone && !putsWithoutLease ? PlannedAction.Skip : put, pair.Key, now) with
        {
            Wanted = pair,
            TtlSeconds = wanted.TtlSeconds,
            IsLeaseGone = isLeaseGone,
            Shrinks = pair.Value.Length < now?.Value.Length,
        };
    }

    private PlannedStep Step(PlannedAction action, ByteString key, KeyValue? now) =>
        new(action, key, now?.ModRevision ?? 0) { Now = KeepsCurrentValues ? now?.Value : null };
}

/// <summary>
/// What to do with one key. The key is written only if its mod revision is still `SeenRevision` (zero: the key is
/// missing).
/// </summary>
internal sealed record PlannedStep(PlannedAction Action, ByteString Key, long SeenRevision)
{
    /// <summary>The pair to put. Null if the key is not wanted, or is right already.</summary>
    public KeyValue? Wanted { get; init; }

    /// <inheritdoc cref="KeyRecord.TtlSeconds"/>
    public long TtlSeconds { get; init; }

    /// <summary>
    /// The key's current value in the cluster. Null if the key does not exist, or if the plan does not record current
    /// values.
    /// </summary>
    public ByteString? Now { get; init; }

    public bool IsLeaseGone { get; init; }

    /// <summary>Whether the wanted value is shorter than the key's current one.</summary>
    public bool Shrinks { get; init; }

    /// <summary>
    /// Whether the step frees space. Such steps are written first, so that no state on the way exceeds a prefix's limit
    /// if the result fits.
    /// </summary>
    public bool MakesRoom => Action == PlannedAction.Delete || (Action == PlannedAction.Change && Shrinks);

    public bool Writes => Action is PlannedAction.Create or PlannedAction.Change or PlannedAction.Delete;
}

internal enum PlannedAction
{
    /// <summary>The key is as it is wanted.</summary>
    None,
    Create,
    Change,
    Delete,

    /// <summary>A key that is not wanted stays, because the command was not told to delete.</summary>
    Keep,

    /// <summary>A key keeps another value or lease, because the command was not told to overwrite.</summary>
    Differs,

    /// <summary>The key is skipped: its lease is gone, and --without-lease is not set.</summary>
    Skip,

    /// <summary>The key is skipped, because it belongs to a living lease (<see cref="PlanLeases"/>).</summary>
    Held,

    /// <summary>A key that somebody else has changed while the command ran.</summary>
    Busy,

    /// <summary>A key whose value does not fit into a transaction with its comparison.</summary>
    TooLarge,
}
