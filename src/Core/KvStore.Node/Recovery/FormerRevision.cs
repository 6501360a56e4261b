using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// What is known of the revision of data that a restore is about to replace. Clients may have seen that revision. After
/// a fall, their watches would resume in the future, and miss every change until the store gets there.
/// </summary>
/// <param name="Reached">The data has reached this revision, at least.</param>
/// <param name="IsUnreadable">True if damage hides how much further the data has got.</param>
public readonly record struct FormerRevision(Revision Reached, bool IsUnreadable)
{
    /// <summary>
    /// The rule for replacing the data. Damage must not prevent its own remedy, so a restore that raises its source's
    /// revision is trusted where nothing can be compared.
    /// </summary>
    public RevisionChange Judge(Revision restored, bool isRaised)
    {
        if (restored < Reached)
            return RevisionChange.Falls;
        return IsUnreadable && !isRaised ? RevisionChange.MayFall : RevisionChange.Holds;
    }
}

public enum RevisionChange
{
    /// <summary>The revision rises or stays.</summary>
    Holds,
    MayFall,
    Falls,
}
