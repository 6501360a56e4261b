using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Decides whether a server can do without the system's CAs. .NET parses them all at the start, and again in a
/// handshake every five minutes, even if it is told to trust none of them (ADR 0024).
/// </summary>
internal static class ServerTrust
{
    public static bool IsSelfContained(ServerOptions member)
    {
        // Without a CA file for peers, a member that is added later may have a certificate of a public CA.
        var hasPeerTrust = member.PeerTls.TrustedAuthorities.Length > 0 || member.PeerTls.IsSelfSigned;
        var usesBucket = member.Archive is { Url.LocalPath: null };
        return hasPeerTrust
            && !usesBucket
            && member.Discovery is null
            && HasWholeChain(member.ClientTls)
            && HasWholeChain(member.PeerTls)
            && HasWholeChain(member.PeerTls with { Certificate = member.PeerClientTls.Certificate });
    }

    public static bool HasWholeChain(TlsSettings files) =>
        files.IsSelfSigned || OwnChain.IsComplete(files.Certificate, files.TrustedAuthorities);
}
