using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Decides whether a command can do without the system's CAs. .NET parses them all when it first handles a chain of
/// certificates, even if it is told to trust none of them (ADR 0024).
/// </summary>
internal static class SystemAuthorities
{
    public static bool AreNeedless(ParseResult line, bool needsCluster) =>
        line.CommandResult.Command is CtlCommand { NeedsSystemAuthorities: { } areNeeded }
            ? !areNeeded(line)
            : needsCluster && HasOwnTrust(line);

    /// <summary>Whether the global flags name all certificates that a connection to the cluster needs.</summary>
    public static bool HasOwnTrust(ParseResult line) =>
        HasOwnTrust(
            line.Value(GlobalFlags.Cacert),
            line.Value(GlobalFlags.Cert),
            line.Value(GlobalFlags.InsecureSkipTlsVerify)
        );

    public static bool HasOwnTrust(string caFile, string certificate, bool skipsVerification) =>
        (skipsVerification || caFile.Length > 0)
        && OwnChain.IsComplete(GoText.ToUnicode(certificate), GoText.ToUnicode(caFile));
}
