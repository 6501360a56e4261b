using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Raises the revision of a running cluster, for `import --above-revision`. Kubernetes' API server accepts a watch from
/// a revision that its store has not reached, and silently drops all events up to that revision. A watch from a lower
/// revision than the store's gets an error instead, and its client lists again.
/// </summary>
internal static class RevisionRaise
{
    /// <summary>
    /// etcd's API can raise the revision only by one write each. This many take a few minutes, and less than a
    /// twentieth of the default quota until the next compaction.
    /// </summary>
    private const long WritesMax = 1_000_000;

    private const int Writers = 64;
    private const string ScratchPrefix = "/kvctl-import/";

    /// <summary>The scratch key has a lease, so that an interrupted command does not leave it for good.</summary>
    private const long TtlSeconds = 3600;

    public static async Task RunAsync(Invocation call, long current, long above, bool isDry)
    {
        if (above - current > WritesMax)
            throw CtlException.Failure(
                $"the cluster is at revision {Rows.Number(current)}, and --above-revision adds at most {Rows.Number(WritesMax)}; "
                    + "stop the cluster's clients, take a new backup, and restore that with --bump-revision (an older backup would lose writes), "
                    + "or leave the flag out and restart all clients of the imported keys"
            );
        if (current > above)
            return;
        call.Errors.Write(
            $"{(isDry ? "would raise" : "raising")} the revision from {Rows.Number(current)} above {Rows.Number(above)}, by puts under {ScratchPrefix}\n"
        );
        if (isDry)
            return;
        var lease = await call.Client.Lease.GrantAsync(new LeaseGrantRequest { TTL = TtlSeconds }, call.Stopping);
        var put = new PutRequest { Key = GoText.ToBytes($"{ScratchPrefix}{new LeaseId(lease.ID)}"), Lease = lease.ID };
        var reached = current;
        async Task WriteAsync()
        {
            for (var revision = current; revision <= above; reached = revision)
                revision = (await call.Client.Kv.PutAsync(put, call.Stopping)).Header.Revision;
        }

        await call.Progress.WhileAsync(Task.WhenAll(Enumerable.Range(0, Writers).Select(_ => WriteAsync())), () =>
            $"raising the revision: {ProgressLine.Bar(reached, above)}"
        );
        await call.Client.Lease.RevokeAsync(new LeaseRevokeRequest { ID = lease.ID }, call.Stopping);
    }
}
