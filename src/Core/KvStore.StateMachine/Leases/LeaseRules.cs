using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// Rules for the id and TTL of a new lease. The proposer of a LeaseGrant puts both in the command, so the state machine
/// need not choose them.
/// </summary>
public static class LeaseRules
{
    /// <summary>etcd's maximum: about 285 years.</summary>
    public const long TtlSecondsMax = 9_000_000_000;

    /// <summary>
    /// The minimum TTL: one and a half election timeouts, in whole seconds. A shorter lease would expire during a
    /// change of leader. 2 s with the default of ten ticks of 100 ms.
    /// </summary>
    public static long TtlSecondsMin(int electionTicks, TimeSpan tick)
    {
        Check.That(electionTicks > 0 && tick > TimeSpan.Zero, "the election timeout is positive");
        var span = tick * (3 * electionTicks / 2);
        return (span.Ticks + TimeSpan.TicksPerSecond - 1) / TimeSpan.TicksPerSecond;
    }

    /// <summary>
    /// The grant for the proposal: the TTL is raised to the minimum, and an id is chosen if the client set none. The
    /// caller passes a random or counted number for the id. If a lease with this id exists, the state machine refuses
    /// the grant.
    /// </summary>
    public static LeaseGrantFields Resolve(in LeaseGrantFields asked, long ttlSecondsMin, ulong number)
    {
        var id = asked.Lease;
        if (id.IsNone)
            id = new LeaseId(Math.Max((long)(number & long.MaxValue), 1));
        return new LeaseGrantFields(Math.Max(asked.TtlSeconds, ttlSecondsMin), id);
    }
}

public sealed record LessorOptions
{
    /// <summary>
    /// How often the remaining TTL of a lease is recorded in the log, for leases with a longer TTL than this. Otherwise
    /// repeated changes of leader could keep a lease alive for ever. 5 minutes is etcd's interval: one entry per lease
    /// and interval.
    /// </summary>
    public TimeSpan CheckpointInterval { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>False: propose no checkpoints. Checkpoints in the log are still applied.</summary>
    public bool Checkpoints { get; init; } = true;

    /// <summary>
    /// How long to wait before an expired lease is reported again if its revocation has not been applied. The default
    /// is etcd's.
    /// </summary>
    public TimeSpan RevokeRetry { get; init; } = TimeSpan.FromSeconds(3);
}
