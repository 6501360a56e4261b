namespace KvStore.Ctl;

/// <summary>Turns what an <see cref="Examination"/> has read into findings. The checks are functions of the facts alone.</summary>
internal static class Doctor
{
    /// <summary>Long enough to see steady writers, and short enough for someone who waits.</summary>
    public static readonly TimeSpan IntervalDefault = TimeSpan.FromSeconds(1);

    /// <summary>Only reads, with clients of its own. A cluster that is down or refuses is a finding, not an exception. Any thread.</summary>
    public static async Task<Diagnosis> ExamineAsync(Invocation call, CancellationToken stopping) =>
        Judge(await Examination.RunAsync(call, IntervalDefault, stopping).ConfigureAwait(false), ignored: []);

    public static Diagnosis Judge(ExaminedCluster cluster, IReadOnlyCollection<Ailment> ignored)
    {
        Symptom[] symptoms =
        [
            .. MembershipChecks.Of(cluster), .. PeerUrlChecks.Of(cluster), .. HealthChecks.Of(cluster), .. SpaceChecks.Of(cluster), .. SpeedChecks.Of(cluster),
            .. SecurityChecks.Of(cluster),
        ];
        var findings = symptoms.Where(symptom => !ignored.Contains(symptom.Ailment))
            .OrderByDescending(static symptom => symptom.Severity).ThenBy(static symptom => Array.IndexOf(Ailment.All, symptom.Ailment))
            .GroupBy(static symptom => symptom with { Member = null }, static symptom => symptom.Member)
            .Select(static alike => FindingOf(alike.Key, [.. alike.OfType<string>().Distinct()]));
        return new Diagnosis(Summary(cluster), [.. findings], [.. Unchecked(cluster)]);
    }

    private static Finding FindingOf(Symptom symptom, string[] members) =>
        new(symptom.Severity, symptom.Ailment.Name, (members.Length > 0 ? string.Join(", ", members) + ": " : "") + symptom.Text, symptom.Advice, symptom.Ailment.Page)
        {
            Members = members,
        };

    private static string Summary(ExaminedCluster cluster)
    {
        var leader = cluster.Readings.Select(static reading => reading.Status).Where(static status => status is { Leader: not 0 }).MaxBy(static status => status!.RaftTerm);
        var fullest = cluster.Readings.Where(static reading => reading.SizeBytes is not null).MaxBy(static reading => reading.SizeBytes / reading.QuotaBytes ?? 0);
        string?[] parts =
        [
            cluster.Members.Count switch { 0 => "members unknown", 1 => "1 member", var count => $"{count} members" },
            string.Join(" and ", cluster.Readings.Select(static reading => reading.Release).OfType<string>().Distinct()),
            leader is null ? null : $"leader {cluster.NameOf(leader.Leader)}",
            fullest is null ? null : SpaceChecks.Use(fullest),
        ];
        return string.Join(", ", parts.Where(static part => !string.IsNullOrEmpty(part)));
    }

    /// <summary>Members that do not answer at all are left out, because they are findings.</summary>
    private static IEnumerable<string> Unchecked(ExaminedCluster cluster)
    {
        var ofMembers = from reading in cluster.Readings
                        from subject in Unchecked(reading)
                        group cluster.NameOf(reading) by subject into alike
                        select $"{alike.Key.What} of {string.Join(", ", alike)} ({alike.Key.Why})";
        var isAuthUnknown = cluster.Readings.Any() && cluster.Readings.All(static reading => reading.HasUsers is null);
        return isAuthUnknown ? ofMembers.Append("authentication (no member said whether it is on)") : ofMembers;
    }

    private static IEnumerable<(string What, string Why)> Unchecked(MemberReading reading)
    {
        if (reading.Status is null)
            yield return ("the status", reading.Error);
        if (reading.Metrics is null)
            yield return ("disks, links, memory and compaction", $"no metrics: {MemberReading.Words(reading.MetricsFailure)}");
        else if (reading.Metrics.Value(HealthChecks.KeysRatio) is null)
            yield return ("the memory limit", "not in the metrics");
        if (reading.Name.IsTls && reading.Metrics?.All(SecurityChecks.Expirations).Any() != true)
            yield return reading.Tls is null ? ("certificates", "the handshake failed") : ("peer and CA certificates", "not in the metrics");
    }
}

/// <summary>What one check has seen, at one member or (null) in the whole cluster. Equal symptoms of several members make one finding.</summary>
internal sealed record Symptom(Ailment Ailment, Severity Severity, string? Member, string Text, string Advice);
