using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>Compares the keys of an archived moment with those of the running cluster.</summary>
internal sealed class RevertPlan(KvClient client, bool deletesNewer, bool putsWithoutLease, CancellationToken stopping)
{
    /// <summary>Keys per range call: few enough for values of a megabyte.</summary>
    private const int PageKeys = 128;

    private readonly Dictionary<long, bool> _leasesAlive = [];

    /// <summary>Whether the steps get <see cref="RevertStep.Now"/>, which takes memory.</summary>
    public bool KeepsCurrentValues { get; init; }

    /// <summary>The key prefixes that are not reverted. None is a prefix of another.</summary>
    public required List<ByteString> Excluded { get; init; }

    /// <summary>The prefixes in <see cref="Excluded"/> that match an archived or current key.</summary>
    public HashSet<ByteString> UsedExclusions { get; } = [];

    /// <summary>The prefixes that match no archived or current key, probably mistyped.</summary>
    public List<ByteString> EmptyPrefixes { get; } = [];

    /// <summary>
    /// Returns a step for each differing key. Deletions come first, to make room under a prefix limit. The other keys
    /// follow in creation order, so a Kubernetes owner is back before its dependents can be garbage-collected.
    /// </summary>
    /// <param name="then">The archived keys. It is emptied.</param>
    /// <param name="prefixes">None is a prefix of another.</param>
    public async Task<List<RevertStep>> MakeAsync(Dictionary<ByteString, KeyValue> then, List<ByteString> prefixes)
    {
        var steps = new List<RevertStep>();
        foreach (var prefix in prefixes)
        {
            var hasKeys = then.Keys.Any(key => key.Span.StartsWith(prefix.Span));
            await foreach (var now in ReadAsync(prefix))
            {
                hasKeys = true;
                if (IsExcluded(now.Key))
                    continue;
                var value = KeepsCurrentValues ? now.Value : null;
                if (!then.Remove(now.Key, out var old))
                    steps.Add(
                        new RevertStep(deletesNewer ? RevertAction.Delete : RevertAction.Keep, now.Key, now.ModRevision)
                        {
                            Now = value,
                        }
                    );
                else if (old.Value != now.Value || (old.Lease != now.Lease && await IsAliveAsync(old.Lease)))
                    steps.Add(await PutAsync(RevertAction.Change, old, now.ModRevision) with { Now = value });
            }

            if (!hasKeys)
                EmptyPrefixes.Add(prefix);
        }

        foreach (var old in then.Values.Where(old => !IsExcluded(old.Key)))
            steps.Add(await PutAsync(RevertAction.Create, old, seenRevision: 0));
        then.Clear();
        return
        [
            .. steps
                .OrderBy(static step =>
                    step.Action == RevertAction.Delete ? 0 : step.Then?.CreateRevision ?? long.MaxValue
                )
                .ThenBy(static step => step.Key, Comparer<ByteString>.Create(ArchivedKeys.Compare)),
        ];
    }

    private bool IsExcluded(ByteString key)
    {
        if (Excluded.Find(prefix => key.Span.StartsWith(prefix.Span)) is not { } used)
            return false;
        UsedExclusions.Add(used);
        return true;
    }

    private async Task<RevertStep> PutAsync(RevertAction action, KeyValue old, long seenRevision)
    {
        var isLeaseGone = !await IsAliveAsync(old.Lease);
        return new RevertStep(isLeaseGone && !putsWithoutLease ? RevertAction.Skip : action, old.Key, seenRevision)
        {
            Then = old,
            IsLeaseGone = isLeaseGone,
        };
    }

    /// <summary>Whether the lease still exists. True also for 0 (no lease).</summary>
    private async Task<bool> IsAliveAsync(long lease)
    {
        if (lease == 0)
            return true;
        if (_leasesAlive.TryGetValue(lease, out var isAlive))
            return isAlive;
        var answer = await client.Lease.TimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease }, stopping);
        isAlive = answer.TTL >= 0;
        _leasesAlive[lease] = isAlive;
        return isAlive;
    }

    /// <summary>
    /// Reads the current keys in pages, without pinning a revision, which could be compacted meanwhile. That is safe:
    /// each write checks its key's mod revision.
    /// </summary>
    private async IAsyncEnumerable<KeyValue> ReadAsync(ByteString prefix)
    {
        var request = new RangeRequest
        {
            Key = prefix.IsEmpty ? KeyRanges.FromKey : prefix,
            RangeEnd = prefix.IsEmpty ? KeyRanges.FromKey : KeyRanges.PrefixEnd(prefix.Span),
            Limit = PageKeys,
        };
        while (true)
        {
            var page = await client.Kv.RangeAsync(request, stopping);
            foreach (var pair in page.Kvs)
                yield return pair;
            if (!page.More)
                yield break;
            request.Key = KeyRanges.Behind(page.Kvs[^1].Key);
        }
    }
}

/// <summary>
/// The revert of one key. The key is written only if its mod revision is still `SeenRevision` (zero: the key is
/// missing).
/// </summary>
internal sealed record RevertStep(RevertAction Action, ByteString Key, long SeenRevision)
{
    /// <summary>The archived pair. Null if the key did not exist at that moment.</summary>
    public KeyValue? Then { get; init; }

    /// <summary>
    /// The key's current value in the cluster. Null if the key does not exist, or if the plan does not record current
    /// values.
    /// </summary>
    public ByteString? Now { get; init; }

    public bool IsLeaseGone { get; init; }

    public bool Writes => Action is RevertAction.Create or RevertAction.Change or RevertAction.Delete;
}

internal enum RevertAction
{
    Create,
    Change,
    Delete,

    /// <summary>A key created after the archived moment stays, because --delete-newer is not set.</summary>
    Keep,

    /// <summary>The key is skipped: its lease is gone, and --without-lease is not set.</summary>
    Skip,

    /// <summary>A key that somebody else has changed between the plan and its transaction.</summary>
    Busy,

    /// <summary>A key whose value does not fit into a transaction with its comparison.</summary>
    TooLarge,
}
