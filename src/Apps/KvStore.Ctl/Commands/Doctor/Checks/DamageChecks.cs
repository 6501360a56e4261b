namespace KvStore.Ctl;

/// <summary>Reports damaged stores and logs, and the disks that keep damaging them.</summary>
internal static class DamageChecks
{
    /// <summary>A member makes no further repair after this many in a week.</summary>
    private const int RepairsMax = 3;

    private const string Repair =
        "Start all members, and make room for a second store on its disk: it then fetches a sound store from a peer by itself. "
        + "If this finding stays, its log says why it cannot. ";

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        cluster.Answers.SelectMany(reading => Of(cluster, reading));

    private static IEnumerable<Symptom> Of(ExaminedCluster cluster, MemberReading reading)
    {
        var name = cluster.NameOf(reading);
        if (DamageOf(cluster, reading) is { } damage)
        {
            yield return new(
                Ailment.StoreDamaged,
                Severity.Critical,
                name,
                damage.Detail is { } detail ? $"its store is damaged ({detail})." : "its store is damaged.",
                AdviceFor(cluster, reading) + " Check its disk."
            );
        }

        if (reading.Conditions.LogDamage is { Length: > 0 } inLog)
        {
            yield return new(
                Ailment.LogDamaged,
                Severity.Notice,
                name,
                $"it has found damage in its log since its start ({TopText.Printable(inLog)}).",
                "It removes the damaged records by itself. Check its disk, with `dmesg` and the state of its volumes."
            );
        }

        var repairs = reading.Metrics?.Value("kvstore_store_recent_repairs") ?? reading.Conditions.RecentRepairs;
        if (repairs > 0)
        {
            var isAtLimit = repairs >= RepairsMax;
            yield return new(
                Ailment.DiskDamagesStores,
                isAtLimit ? Severity.Critical : Severity.Notice,
                name,
                $"its store has needed a repair {(repairs == 1 ? "once" : $"{Amounts.Count(repairs)} times")} in the last week.",
                isAtLimit
                    ? "It makes no further repair. Replace its disk, or the member."
                    : "Check its disk, with `dmesg` and the state of its volumes."
            );
        }
    }

    private static MemberFault? DamageOf(ExaminedCluster cluster, MemberReading reading)
    {
        var verdict = MemberVerdict.Of(cluster, reading);
        return verdict.Find(Health.Storeless) ?? verdict.Find(Health.Damaged);
    }

    /// <summary>
    /// Names the ways out in the order of what they lose. A recovery can lose keys, so it comes last.
    /// </summary>
    private static string AdviceFor(ExaminedCluster cluster, MemberReading damaged)
    {
        if (cluster.Members.Count == 1)
            return "No peer can repair it. Stop it, and see which keys are lost with `kvctl member recover --dry-run`. "
                + "`kvctl export --data-dir DIR` saves the other keys. Then recover, or restore the archive or a backup if that loses less.";
        var voters = cluster.Members.Where(static member => !member.Member.IsLearner).ToList();
        var sound = voters.Count(voter => voter.OwnReading is { } own && DamageOf(cluster, own) is null);
        var listed = cluster.Members.FirstOrDefault(member => member.Member.ID == damaged.Id);
        if (listed is not null && sound > voters.Count / 2)
            return $"{Repair}If it still cannot, rebuild it: {cluster.Advice.Rejoin(listed.Member)}";
        return Repair
            + "If no member has a sound store, stop none yet: first run `kvctl export --output FILE` with all endpoints, which reads each key from a member that can read it. "
            + "Only then use `kvctl member recover`, and import the keys that it loses, as troubleshoot/rescue.md#save-the-keys-of-a-damaged-store says.";
    }
}
