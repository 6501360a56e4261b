using System.Net;
using System.Security.Cryptography.X509Certificates;
using KvStore.Grpc;

namespace KvStore.Server;

/// <summary>
/// Reads the certificates as a start does, and then checks them as the other side of a connection will.
/// </summary>
internal static class SecurityCheck
{
    public static void Run(ServerOptions given, CheckReport report)
    {
        WarnOfOpenPorts(given, report);
        // Skip self-signed certificates: a start creates them, and nobody verifies them.
        var none = new TlsSettings("", "", "", ClientCertificateDemanded: false);
        TlsSettings Stored(TlsSettings files) => files.IsSelfSigned ? none : files;
        var options = given with
        {
            ClientTls = Stored(given.ClientTls),
            PeerTls = Stored(given.PeerTls),
            PeerClientTls = Stored(given.PeerClientTls),
        };
        var files = TlsSetup.Check(options, report.Logger);
        new CertificateExpiry(files, report.Logger, TimeProvider.System).Log();
        TlsSettings[] all = [options.ClientTls, options.PeerTls, options.PeerClientTls];
        foreach (var tls in all.Where(static tls => tls.HasCertificate))
        {
            if (!OperatingSystem.IsWindows() && File.GetUnixFileMode(tls.Key).HasFlag(UnixFileMode.OtherRead))
                report.Warn($"every user may read the key {tls.Key}; run chmod o-r on it");
        }

        if (options.ClientTls.HasCertificate)
            CheckForClients(options, report);
        if (options.PeerTls.HasCertificate && options.ListenPeer.Any(static url => url.IsTls))
            CheckForPeers(options, report);
    }

    private static void WarnOfOpenPorts(ServerOptions options, CheckReport report)
    {
        static bool IsRemote(ServerUrl url) =>
            !url.IsUnix
            && url.Host != "localhost"
            && !(IPAddress.TryParse(url.Host, out var address) && IPAddress.IsLoopback(address));

        var listened = options.ListenClient.Concat(options.ListenClientHttp).Concat(options.ListenPeer);
        foreach (var url in listened.Where(static url => IsRemote(url) && !url.IsTls))
            report.Warn($"{url.Url} has no TLS, so the network can read and change all keys; use https");
        var peer = options.PeerTls;
        if (!options.ListenPeer.Any(static url => IsRemote(url) && url.IsTls))
            return;
        if (peer.TrustedAuthorities.Length == 0)
            report.Warn("anybody who reaches the peer port is accepted as a member; set --peer-trusted-ca-file");
        else if (
            peer.TrustedAuthorities == options.ClientTls.TrustedAuthorities
            && peer.AllowedCommonNames.Count + peer.AllowedHostNames.Count == 0
        )
            report.Warn(
                "clients and members have the same CA, so a client's certificate can act as a member; set --peer-cert-allowed-hostname"
            );
    }

    /// <summary>
    /// Checks the certificate that the member shows to clients. Its CA is not checked, because clients may trust
    /// another CA. An advertised host that it does not cover is only a warning, because clients may use other host
    /// names.
    /// </summary>
    private static void CheckForClients(ServerOptions options, CheckReport report)
    {
        var path = options.ClientTls.Certificate;
        var certificate = Load(options.ClientTls).Certificate!;
        var now = TimeProvider.System.GetUtcNow().UtcDateTime;
        if (now < certificate.NotBefore.ToUniversalTime() || now > certificate.NotAfter.ToUniversalTime())
            report.Error(
                $"clients would refuse {path}: it has expired or is not yet valid; renew it, or correct the clock"
            );
        var uncoveredHosts = HostsOf(options.AdvertiseClient)
            .Where(host => CertificateNames.Refusal(certificate, [], [host]) is not null);
        foreach (var host in uncoveredHosts)
            report.Warn(
                $"{path} is not valid for {host}, so clients that use --advertise-client-urls refuse it; make a certificate with that name"
            );
    }

    /// <summary>
    /// Verifies the peer certificates as other members would, assuming that they have the same CA file.
    /// </summary>
    private static void CheckForPeers(ServerOptions options, CheckReport report)
    {
        var peer = options.PeerTls;
        if (peer.TrustedAuthorities.Length == 0)
            return;
        var trusted = new TlsMaterialSource(new Grpc.TlsFiles(null, null, peer.TrustedAuthorities, null)).Current();
        foreach (var host in HostsOf(options.AdvertisePeer))
            Verify(peer, CertificateRole.Server, host);
        Verify(options.PeerClientTls, CertificateRole.Client, host: null);

        void Verify(TlsSettings files, CertificateRole role, string? host)
        {
            var own = Load(files);
            using var sent = new X509Chain();
            sent.ChainPolicy.ExtraStore.AddRange(own.OwnContext!.IntermediateCertificates.ToArray());
            if (CertificateCheck.Verify(own.Certificate!, sent, trusted, role, host) is { } refusal)
                report.Error($"other members would refuse {files.Certificate}: {refusal}");
            else if (
                CertificateNames.Refusal(own.Certificate!, peer.AllowedCommonNames, peer.AllowedHostNames) is
                { } unlisted
            )
                report.Warn($"members with the same allowed names would refuse {files.Certificate}: {unlisted}");
        }
    }

    private static TlsMaterial Load(TlsSettings files) =>
        new TlsMaterialSource(new Grpc.TlsFiles(files.Certificate, files.Key, null, null)).Current();

    private static IEnumerable<string> HostsOf(IEnumerable<string> urls) =>
        urls.Select(static url => ServerUrl.Parse("advertise-client-urls", url))
            .Where(static url => url.IsTls && !url.IsUnix)
            .Select(static url => url.Host);
}
