namespace KvStore.StateMachine;

/// <summary>
/// Stores the tokens that the log assigns on this member. They are kept only in memory and expire, without the state
/// machine's knowledge. The Apply lane calls this, so it must not block. A member that has applied fewer entries does
/// not know the newest tokens yet.
/// </summary>
public interface ITokenAssignments
{
    void Assign(string user, string token);

    /// <summary>Called when the user is deleted or gets a new password.</summary>
    void RevokeUser(string user);

    /// <summary>Called when authentication is disabled, or a snapshot replaces the state.</summary>
    void RevokeAll();
}

/// <summary>Ignores assignments. For members that use signed tokens (JWT) or no tokens.</summary>
public sealed class NoTokens : ITokenAssignments
{
    public static readonly NoTokens Instance = new();

    private NoTokens() { }

    public void Assign(string user, string token) { }

    public void RevokeUser(string user) { }

    public void RevokeAll() { }
}
