using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>Reports members whose last run did not end with an orderly stop.</summary>
internal static class RestartChecks
{
    /// <summary>A crash is a warning until the member has run this long again.</summary>
    private static readonly TimeSpan _warningTime = TimeSpan.FromHours(1);

    /// <summary>A daily run of doctor still shows each unexpected end.</summary>
    private static readonly TimeSpan _noticeTime = TimeSpan.FromDays(1);

    public static IEnumerable<Symptom> Of(ExaminedCluster cluster) =>
        from reading in cluster.Readings
        let how = reading.Metrics?.All("kvstore_last_run_end").FirstOrDefault()?.Label("how")
        let ending = Describe(how)
        let uptime = reading.UptimeSeconds(cluster.Now) ?? double.MaxValue
        where ending is not null && uptime < _noticeTime.TotalSeconds
        let ends = reading.Metrics!.Value("kvstore_unexpected_ends_total") ?? 1
        select new Symptom(
            Ailment.MemberRestarts,
            how == "crashed" && uptime < _warningTime.TotalSeconds ? Severity.Warning : Severity.Notice,
            cluster.NameOf(reading),
            $"it started {Time(uptime)} ago, and its last run {ending} (unexpected ends so far: {Count(ends)}).",
            "Look for `the last run ended` in the member's log."
        );

    private static string? Describe(string? how) =>
        how switch
        {
            "crashed" => "crashed with a fatal signal",
            "failed" => "ended after an error",
            "killed" => "was killed",
            "rebooted" => "ended with its machine",
            _ => null,
        };
}
