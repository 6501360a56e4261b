using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>A call that needs an audit line. It references no request bytes, so it may outlive the call.</summary>
internal sealed class AuditedCall(string method)
{
    public string Method => method;

    public string? User { get; set; }

    public string? Certificate { get; init; }

    public string? Address { get; init; }

    public string? Via { get; init; }

    public RequestId Proposal { get; set; }

    public bool IsApplied { get; set; }

    /// <summary>True if the call ended before its proposal was applied.</summary>
    public bool IsPending { get; set; }
}
