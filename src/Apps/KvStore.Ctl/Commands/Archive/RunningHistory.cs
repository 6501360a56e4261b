namespace KvStore.Ctl;

/// <summary>Asks the running cluster which history it archives into, for commands that also work without it.</summary>
internal static class RunningHistory
{
    /// <summary>
    /// The history's ID. Null if no endpoints are given, if no member has a leader, or if the members that have one
    /// disagree, as when a restore has missed some of them. Blocks on I/O.
    /// </summary>
    public static string? Find(Invocation call)
    {
        if (!call.IsGiven(GlobalFlags.Endpoints))
            return null;
        ExaminedCluster cluster;
        try
        {
            cluster = Examination.GlanceAsync(call).GetAwaiter().GetResult();
        }
        catch (Exception unusable) when (unusable is CtlException or ArgumentException or IOException)
        {
            // The certificates may be lost with the cluster, which must not keep anybody from reading the archive.
            return null;
        }

        var histories = cluster
            .Members.Select(static member => member.Reading)
            .Concat(cluster.Strays)
            .Select(static reading => reading?.Status)
            .Where(static status => status is { Leader: not 0, Archive.History.Length: > 0 })
            .Select(static status => status!.Archive.History);
        return histories.Distinct().ToList() is [var only] ? only : null;
    }
}
