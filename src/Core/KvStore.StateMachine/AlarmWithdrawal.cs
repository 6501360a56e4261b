namespace KvStore.StateMachine;

/// <summary>
/// Decides when a member withdraws the NOSPACE alarm that it has raised itself (ADR 0085): when quota and memory have
/// had room for <see cref="CalmTime"/>, or at once when the quota was raised. The write that was refused last must fit,
/// or its retry would bring the alarm back. One thread at a time.
/// </summary>
public sealed class AlarmWithdrawal
{
    /// <summary>Below the 85 % at which the alerts SpaceLow and KeyMemoryLow fire.</summary>
    public const double FillMax = 0.8;

    public static readonly TimeSpan CalmTime = TimeSpan.FromMinutes(1);

    private TimeSpan? _calmSince;

    /// <summary>Call this regularly, also without an alarm. <paramref name="now"/> is monotonic.</summary>
    public bool IsDue(TimeSpan now, in SpaceFacts facts)
    {
        var (origin, quota, usedBytes, keyFill, refused) = facts;
        var fits = origin != AlarmOrigin.Other && keyFill <= 1 && quota.Allows(usedBytes, refused.CostBytes);
        var hasQuotaRoom = quota.IsOff || usedBytes <= FillMax * quota.LimitBytes;
        var hasMemoryRoom = origin != AlarmOrigin.OwnMemory || keyFill <= FillMax;
        _calmSince = fits && hasQuotaRoom && hasMemoryRoom ? _calmSince ?? now : null;
        var wasRaised = origin == AlarmOrigin.OwnQuota && quota.IsAbove(refused.Quota);
        return (fits && wasRaised) || now - _calmSince >= CalmTime;
    }
}

/// <summary>The state of one member's space.</summary>
/// <param name="Origin">Who has raised the NOSPACE alarm that names the member; `Other` if there is none.</param>
/// <param name="Quota">The effective quota.</param>
/// <param name="UsedBytes">The size of the database.</param>
/// <param name="KeyFill">The part of their memory that the keys use.</param>
/// <param name="Refused">The write that the quota has refused last.</param>
public readonly record struct SpaceFacts(
    AlarmOrigin Origin,
    Quota Quota,
    long UsedBytes,
    double KeyFill,
    RefusedWrite Refused
);

/// <summary>A write that did not fit, with the quota of that moment.</summary>
public sealed record RefusedWrite(Quota Quota, long CostBytes);
