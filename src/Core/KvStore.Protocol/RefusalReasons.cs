namespace KvStore.Protocol;

/// <summary>
/// Codes for those refusals of KvStore that a client acts on. A member sends the code in a trailer, beside the text for
/// people. A released code never changes its meaning.
/// </summary>
public static class RefusalReasons
{
    public const string Trailer = "kv-reason";

    /// <summary>A prefix's limit on writes or bytes per second has refused a write, which changed nothing.</summary>
    public const string RateLimit = "rate-limit";

    /// <summary>The member cannot write its audit log, so the call had no effect.</summary>
    public const string AuditLogBehind = "audit-log-behind";

    /// <summary>A member without a vote has stopped serving.</summary>
    public const string Suspended = "suspended";

    /// <summary>The code of a failed call, from the value of its <see cref="Trailer"/>; null if it has none.</summary>
    public static string? Of(string? trailer, string text) => trailer ?? ReadWithoutTrailer(text);

    /// <summary>
    /// Older members and proxies send only a text, and so do the Lock and Election services and streams that have
    /// begun.
    /// </summary>
    private static string? ReadWithoutTrailer(string text)
    {
        if (!text.StartsWith("kvstore: ", StringComparison.Ordinal))
            return null;
        if (text.StartsWith(KvStoreErrors.SuspendedPrefix, StringComparison.Ordinal))
            return Suspended;
        if (text.Contains(KvStoreErrors.RateWords + "; write ", StringComparison.Ordinal))
            return RateLimit;
        return text == KvStoreErrors.AuditLogBehind.Text ? AuditLogBehind : null;
    }
}
