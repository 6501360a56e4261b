using KvStore.Grpc;

namespace KvStore.Ctl;

/// <summary>
/// Decides whether a command can do without the system's CAs. .NET parses them all when it first handles a chain of
/// certificates, even if it is told to trust none of them (ADR 0024).
/// </summary>
internal static class SystemAuthorities
{
    public static bool AreNeedless(ParseResult line, bool needsCluster)
    {
        string FileOf(string flag) => GoText.ToUnicode(line.GetRequiredValue<string>(flag));

        bool HasOwnTrust(string caFlag, string certificateFlag, bool skipsVerification) =>
            (skipsVerification || FileOf(caFlag).Length > 0)
            && OwnChain.IsComplete(FileOf(certificateFlag), FileOf(caFlag));

        var command = line.CommandResult.Command;
        var group = command.Parents.FirstOrDefault();
        return (group?.Name, command.Name) switch
        {
            // These commands handle certificates, but connect to nothing.
            ("cert", _) or ("cluster", "create") or ("member", "install") => true,
            // A bucket is verified with the system's CAs.
            ("archive", _) => false,
            (_, "make-mirror") when !HasOwnTrust("--dest-cacert", "--dest-cert", skipsVerification: false) => false,
            _ => needsCluster && HasOwnTrust("--cacert", "--cert", line.GetValue<bool>("--insecure-skip-tls-verify")),
        };
    }
}
