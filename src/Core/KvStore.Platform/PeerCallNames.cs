namespace KvStore.Platform;

/// <summary>The names that kvctl needs for a call to a member's peer URL. They are on the wire.</summary>
public static class PeerCallNames
{
    public const string Service = "kvstore.peer.Peer";

    public const string Call = "Call";

    public const string Path = $"/{Service}/{Call}";

    /// <summary>The header that selects the handler of a call.</summary>
    public const string MethodHeader = "kv-method";

    /// <summary>The handler that lists the members. A storeless member has none.</summary>
    public const string Members = "members";

    /// <summary>The handler that says who the member is, and whom it knows.</summary>
    public const string Report = "report";
}
