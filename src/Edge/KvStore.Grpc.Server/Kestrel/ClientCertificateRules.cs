using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Server;

/// <summary>
/// Checks a verified certificate further: its names must be allowed, and it may have to match the client's address.
/// </summary>
internal sealed class ClientCertificateRules(TlsServerOptions tls)
{
    /// <summary>Null if the certificate is accepted, else the reason.</summary>
    public async ValueTask<string?> RefusalAsync(
        X509Certificate2? certificate,
        EndPoint? remote,
        CancellationToken cancellationToken
    )
    {
        if (tls.ClientCaFile is null)
            return null;
        if (certificate is null)
            return "tls: client didn't provide a certificate";
        if (CertificateNames.Refusal(certificate, tls.AllowedCommonNames, tls.AllowedHostNames) is { } notAllowed)
            return notAllowed;
        return tls.VerifyRemoteAddress && remote is IPEndPoint address
            ? await AddressRefusalAsync(certificate, AlternativeNames.Plain(address.Address), cancellationToken)
                .ConfigureAwait(false)
            : null;
    }

    // Compares the addresses in the certificate. For host names, looks up the names of the client's address and then
    // their addresses, as in etcd.
    private async ValueTask<string?> AddressRefusalAsync(
        X509Certificate2 certificate,
        IPAddress remote,
        CancellationToken cancellationToken
    )
    {
        var names = certificate.Extensions.OfType<X509SubjectAlternativeNameExtension>().FirstOrDefault();
        if (names is null)
            return null;
        var addresses = names.EnumerateIPAddresses().ToList();
        var hosts = names.EnumerateDnsNames().ToList();
        if (addresses.Count == 0 && hosts.Count == 0)
            return null;
        if (addresses.Contains(remote))
            return null;
        if (hosts.Count == 0)
            return $"tls: {remote} does not match any of IPAddresses [{string.Join(' ', addresses)}]";

        var reverse = await tls.ReverseNames(remote, cancellationToken).ConfigureAwait(false);
        if (reverse.Any(name => hosts.Exists(host => IsFor(host, name.TrimEnd('.')))))
            return null;

        foreach (var host in hosts.Where(host => !host.StartsWith("*.", StringComparison.Ordinal)))
        {
            if (
                (await ForwardAsync(host, cancellationToken).ConfigureAwait(false)).Any(address =>
                    AlternativeNames.Plain(address).Equals(remote)
                )
            )
                return null;
        }

        return $"tls: {remote} does not match any of DNSNames [{string.Join(' ', hosts)}]";
    }

    /// <summary>As in etcd, a wildcard matches any number of labels here, but nowhere else.</summary>
    private static bool IsFor(string host, string name) =>
        host.StartsWith("*.", StringComparison.Ordinal)
            ? name.EndsWith(host[1..], StringComparison.OrdinalIgnoreCase)
            : name.Equals(host, StringComparison.OrdinalIgnoreCase);

    private static async Task<IPAddress[]> ForwardAsync(string host, CancellationToken cancellationToken)
    {
        try
        {
            return await Dns.GetHostAddressesAsync(host, cancellationToken).ConfigureAwait(false);
        }
        catch (SocketException)
        {
            return [];
        }
    }
}
