namespace KvStore.StateMachine;

/// <summary>
/// Stores the auth tokens that applied Authenticate commands assign. They are kept only in this member's memory, and
/// expire without the state machine's knowledge. Called on the Apply thread, so it must not block. A lagging member
/// does not know the newest tokens yet.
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
