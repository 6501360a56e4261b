using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>Compares several servers: whether their revisions, keys and auth tokens agree.</summary>
internal static class CrossExamination
{
    /// <summary>
    /// Larger stores are hashed only with --hash, because etcd commits nothing to its file meanwhile. This size takes
    /// under a second.
    /// </summary>
    public const long HashBytesMax = 64_000_000;

    /// <summary>
    /// Reads from the servers one by one, in two rounds. Linearizable reads never go back in revision, so this finds a
    /// server that lacks revisions even under constant writes.
    /// </summary>
    public static async Task ReadOneByOneAsync(IReadOnlyList<MemberVisit> visits, CancellationToken stopping)
    {
        var readers = visits.Where(static visit => visit.Reading.HasRead).ToList();
        var seen = new Dictionary<ulong, long>();
        for (var round = 0; round < 2 && readers.Count > 1; round++)
        {
            foreach (var visit in readers.ToList())
            {
                if (await visit.ReadRevisionAsync(seen, stopping) is { } revision)
                    seen[visit.Reading.Id!.Value] = revision;
                else
                    readers.Remove(visit);
            }
        }
    }

    /// <summary>Logs in at one member and tries the token at the others, as clients do.</summary>
    public static async Task PassTokenAsync(IReadOnlyList<MemberVisit> visits, CancellationToken stopping)
    {
        if (
            visits.Where(static visit => visit.Reading is { HasRead: true, HasUsers: true }).ToList()
                is [var first, _, ..] serving
            && await first.LogInAsync(stopping) is { } token
        )
        {
            await Task.WhenAll(
                serving.Skip(1).Select(visit => visit.TryTokenAsync(token, first.Reading.Id!.Value, stopping))
            );
        }
    }

    /// <summary>
    /// Collects the key hashes from one server at a time, so that a majority is never blocked. Hashes are comparable
    /// only at one revision and compaction.
    /// </summary>
    public static async Task HashAsync(IReadOnlyList<MemberVisit> visits, Hashing hashing, CancellationToken stopping)
    {
        if (visits.Count < 2)
            return;
        var committed = visits.Max(static visit => visit.Reading.Earlier?.Status?.RaftIndex ?? 0);
        var isTooLarge =
            hashing == Hashing.SmallStores && visits.Any(static visit => visit.Reading.UsedBytes > HashBytesMax);
        var obstacle =
            hashing == Hashing.Never ? "`kvctl doctor` compares them"
            : isTooLarge ? "the store is large, so add --hash"
            : null;
        foreach (var visit in visits)
            visit.SkipHash(obstacle ?? ObstacleOf(visit.Reading, committed));
        var able = visits.Where(static visit => visit.Reading.WhyNoHash is null).ToList();
        if (able.Count > 1)
        {
            var commonRevision = able.Min(static visit => visit.Reading.Status!.Header.Revision);
            if (await TryHashAsync(able, commonRevision, hashing, stopping))
                return;
        }

        // Retry at the latest revision. Either a compaction intervened, or the first attempt hit exactly the compaction
        // revision, whose hash only some etcd members keep.
        if (able.Count > 1 && await TryHashAsync(able, revision: 0, hashing, stopping))
            return;
        await CompareCompactionsAsync(
            able.FindAll(static visit => visit.Reading is { HasRead: true, MayNotRead: false }),
            hashing,
            stopping
        );
        able.ForEach(visit =>
            visit.SkipHash(
                visit.Reading.WhyNoHash
                    ?? (able.Count > 1 ? "no common revision; try again" : "no other member gives one")
            )
        );
    }

    /// <summary>
    /// Records the members' compaction revisions (known only from HashKV) if they still differ after a linearizable
    /// read, which makes each member catch up.
    /// </summary>
    private static async Task CompareCompactionsAsync(
        List<MemberVisit> visits,
        Hashing hashing,
        CancellationToken stopping
    )
    {
        List<long?> Compactions() =>
            visits.ConvertAll(static visit =>
                visit.Reading.Hash is { } hash ? Math.Max(hash.CompactRevision, 0) : (long?)null
            );

        var before = Compactions();
        if (before.Contains(null) || before.Distinct().Count() < 2)
            return;
        foreach (var visit in visits)
        {
            if (await visit.ReadRevisionAsync(new Dictionary<ulong, long>(), stopping) is null)
                return;
        }

        await TryHashAsync(visits, revision: 0, hashing, stopping);
        foreach (var (visit, compaction) in Compactions().SequenceEqual(before) ? visits.Zip(before) : [])
            visit.NoteOddCompaction(compaction);
    }

    private static string? ObstacleOf(MemberReading reading, ulong committed) =>
        reading.Status!.IsLearner && !reading.Status.IsReadReplica ? "a learner gives none"
        : reading.Conditions.Suspension is not null ? "it has stopped serving"
        : !reading.HasRead && reading.Status.RaftAppliedIndex < committed ? "it is behind"
        : null;

    private static async Task<bool> TryHashAsync(
        List<MemberVisit> visits,
        long revision,
        Hashing hashing,
        CancellationToken stopping
    )
    {
        foreach (var visit in visits)
            await visit.HashAsync(
                new HashKVRequest { Revision = revision },
                mayTakeLong: hashing == Hashing.Always,
                stopping
            );
        var hashes = visits.Select(static visit => visit.Reading.Hash).OfType<HashKVResponse>().ToList();
        return hashes.Count > 1
            && hashes.DistinctBy(static hash => (hash.HashRevision, Math.Max(hash.CompactRevision, 0))).Count() == 1;
    }
}

internal enum Hashing
{
    /// <summary>Never hash the stores: for callers that examine repeatedly.</summary>
    Never,
    SmallStores,
    Always,
}
