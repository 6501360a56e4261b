using Google.Protobuf;
using KvStore.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Ctl;

/// <summary>Compares the keys of an archived moment with those of the running cluster.</summary>
internal sealed class RevertPlan(KvClient client, bool deletesNewer, bool putsWithoutLease, CancellationToken stopping)
{
    /// <summary>Small enough for an answer with values of a megabyte.</summary>
    private const int PageKeys = 128;

    private readonly Dictionary<long, bool> _leasesAlive = [];

    /// <summary>Whether the steps get <see cref="RevertStep.Now"/>, which takes memory.</summary>
    public bool KeepsCurrentValues { get; init; }

    /// <summary>The prefixes of the keys that get no step. None is a prefix of another.</summary>
    public required List<ByteString> Excluded { get; init; }

    /// <summary>Those of <see cref="Excluded"/> that have a key, then or now.</summary>
    public HashSet<ByteString> UsedExclusions { get; } = [];

    /// <summary>The prefixes without a key, then or now. They are probably mistyped.</summary>
    public List<ByteString> EmptyPrefixes { get; } = [];

    /// <summary>
    /// The differences. Deletions come first, and make room under a limit. The others are in the order in which their
    /// keys were created. So an owner in Kubernetes is back before its dependents, which would otherwise be collected
    /// as garbage.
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

    /// <summary>True also for "no lease".</summary>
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
    /// The pages need no common revision, which a compaction could take away: each write compares its own key.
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
/// What happens to one key. It is written only if its revision is still the one that was seen; zero means that it is
/// missing.
/// </summary>
internal sealed record RevertStep(RevertAction Action, ByteString Key, long SeenRevision)
{
    /// <summary>Null for a newer key.</summary>
    public KeyValue? Then { get; init; }

    /// <summary>The value in the cluster, if there is one and the plan keeps it.</summary>
    public ByteString? Now { get; init; }

    public bool IsLeaseGone { get; init; }

    public bool Writes => Action is RevertAction.Create or RevertAction.Change or RevertAction.Delete;
}

internal enum RevertAction
{
    Create,
    Change,
    Delete,

    /// <summary>A newer key, without --delete-newer.</summary>
    Keep,

    /// <summary>A key whose lease is gone, without --without-lease.</summary>
    Skip,

    /// <summary>A key that somebody else has changed between the plan and its transaction.</summary>
    Busy,

    /// <summary>A key whose value does not fit into a transaction with its comparison.</summary>
    TooLarge,
}
