namespace KvStore.StateMachine;

/// <summary>
/// The user behind a call that may outlast its token, such as a watch. The call has that user's present permissions.
/// A user that is deleted and added again under the same name is another user. Immutable.
/// </summary>
/// <param name="Name">The user's name; empty for a certificate without a common name.</param>
/// <param name="User">The user when the call was last authorized. Null: any user with this name.</param>
public sealed record CallOwner(string Name, AuthUser? User)
{
    /// <summary>The owner with its user in <paramref name="table"/>. Null if that user no longer exists.</summary>
    public CallOwner? In(AuthTable table)
    {
        var present = table.FindUser(Name);
        if (present is null || User?.IsSameAccountAs(present) == false)
            return null;
        return ReferenceEquals(present, User) ? this : this with { User = present };
    }

    /// <summary>The owner as a caller that was identified in <paramref name="table"/>.</summary>
    public Caller AsCallerIn(AuthTable table) => new(Name, table.Revision);
}
