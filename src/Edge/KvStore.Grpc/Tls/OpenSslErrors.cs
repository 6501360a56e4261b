namespace KvStore.Grpc;

/// <summary>
/// Reads OpenSSL's code of a failed handshake. .NET has no type for these failures, but keeps the code as the HResult
/// of the innermost exception. In OpenSSL 1.1 and 3, the lowest twelve bits of a code of its TLS library are the reason
/// (sslerr.h).
/// </summary>
internal static class OpenSslErrors
{
    /// <summary>SSL_AD_REASON_OFFSET: the reason for a received alert is this plus the alert's number.</summary>
    private const int FirstAlert = 1000;

    /// <summary>The other side ended the handshake with an alert.</summary>
    public static bool IsAlert(Exception failure) => Reason(failure) is >= FirstAlert and <= FirstAlert + byte.MaxValue;

    /// <summary>The other side sent the alert handshake_failure, which names no cause.</summary>
    public static bool IsHandshakeFailure(Exception failure) => Reason(failure) == FirstAlert + 40;

    /// <summary>
    /// The name of an alert that refuses our certificate (RFC 8446, section 6.2); null for any other failure.
    /// </summary>
    public static string? CertificateAlert(Exception failure) =>
        (Reason(failure) - FirstAlert) switch
        {
            42 => "bad certificate",
            43 => "unsupported certificate",
            44 => "certificate revoked",
            45 => "certificate expired",
            46 => "certificate unknown",
            48 => "unknown ca",
            116 => "certificate required",
            _ => null,
        };

    /// <summary>
    /// SSL_R_CA_KEY_TOO_SMALL, SSL_R_CA_MD_TOO_WEAK or SSL_R_EE_KEY_TOO_SMALL: below the system's security level.
    /// </summary>
    public static bool IsTooWeak(Exception failure) => Reason(failure) is 397 or 398 or 399;

    // OpenSSL's reason code, or null. .NET's exception types for OpenSSL errors are internal, so they are recognised by
    // their positive HResult. The HResults of .NET's own errors are negative.
    private static int? Reason(Exception failure) =>
        OperatingSystem.IsLinux() && failure.GetBaseException() is { HResult: > 0 and var code } ? code & 0xFFF : null;
}
