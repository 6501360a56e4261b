namespace KvStore.Ctl;

/// <summary>
/// Finds the members that would found an empty cluster if all lost their data. The chart ends that without restarting
/// the pods. So the first processes of a healthy installation still show the setting, and get only a notice.
/// </summary>
internal static class FoundingChecks
{
    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        cluster.Readings.Select(reading => OfMember(cluster, reading)).OfType<Symptom>();

    private static Symptom? OfMember(ExaminedCluster cluster, MemberReading reading)
    {
        if (reading.IsSet("kvstore_founding_allowed"))
        {
            return new(
                Ailment.FoundingAllowed,
                cluster.Advice.IsChart ? Severity.Notice : Severity.Warning,
                cluster.NameOf(reading),
                "--allow-founding is still set, so members that all start without their data would found an empty cluster.",
                cluster.Advice.EndFounding
            );
        }

        if (!reading.IsSet("kvstore_founds_when_empty"))
            return null;
        // This state is etcd's default, so it is a warning only if the empty cluster would be more open than this one.
        var hasUsers = cluster.Readings.Any(static other => other.HasUsers == true);
        return new(
            Ailment.FoundingAllowed,
            hasUsers && !cluster.Advice.IsChart ? Severity.Warning : Severity.Notice,
            cluster.NameOf(reading),
            "--initial-cluster-state is still new, so members that all start without their data would found an empty cluster without users.",
            cluster.Advice.EndStateNew
        );
    }
}
