namespace KvStore.Api;

/// <summary>
/// Why /health fails. <paramref name="Detail"/> is the name of the alarm, the cause of the stall, or the error of the
/// read. It is empty if there is no leader.
/// </summary>
internal sealed record HealthFailure(HealthCause Cause, string Detail)
{
    internal static HealthFailure NoLeader { get; } = new(HealthCause.NoLeader, "");

    /// <summary>etcd's text for the field "reason".</summary>
    internal string Reason =>
        Cause switch
        {
            HealthCause.Alarm => "ALARM " + Detail,
            HealthCause.NoLeader => "RAFT NO LEADER",
            HealthCause.Stall => "STALLED: " + Detail,
            _ => "RANGE ERROR:" + Detail,
        };
}

/// <summary>The checks of /health, in their order.</summary>
internal enum HealthCause
{
    Alarm,
    Stall,
    NoLeader,
    Read,
}
