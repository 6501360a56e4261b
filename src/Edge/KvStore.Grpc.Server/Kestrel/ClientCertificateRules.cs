using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Grpc.Server;

/// <summary>Checks a verified certificate further: it may have to match the client's address.</summary>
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
        return tls.VerifyRemoteAddress && remote is IPEndPoint address
            ? await AddressRefusalAsync(certificate, AlternativeNames.Plain(address.Address), cancellationToken)
                .ConfigureAwait(false)
            : null;
    }

    // Compares the addresses in the certificate. For host names, looks up the names of the client's address and
    // the addresses of the certificate's names, as in etcd. All lookups run at once, because each may take seconds.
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

        using var decided = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<bool>> lookups =
        [
            HasNameAsync(remote, hosts, decided.Token),
            .. hosts
                .Where(host => !host.StartsWith("*.", StringComparison.Ordinal))
                .Select(host => HasAddressAsync(host, remote, decided.Token)),
        ];
        await foreach (var lookup in Task.WhenEach(lookups).ConfigureAwait(false))
        {
            if (!await lookup.ConfigureAwait(false))
                continue;
            await decided.CancelAsync().ConfigureAwait(false);
            return null;
        }

        return $"tls: {remote} does not match any of DNSNames [{string.Join(' ', hosts)}]";
    }

    /// <summary>As in etcd, a wildcard matches any number of labels here, but nowhere else.</summary>
    private static bool IsFor(string host, string name) =>
        host.StartsWith("*.", StringComparison.Ordinal)
            ? name.EndsWith(host[1..], StringComparison.OrdinalIgnoreCase)
            : name.Equals(host, StringComparison.OrdinalIgnoreCase);

    private async Task<bool> HasNameAsync(IPAddress remote, List<string> hosts, CancellationToken cancellationToken)
    {
        var names = await tls.ReverseNames(remote, cancellationToken).ConfigureAwait(false);
        return names.Any(name => hosts.Exists(host => IsFor(host, name.TrimEnd('.'))));
    }

    private static async Task<bool> HasAddressAsync(string host, IPAddress remote, CancellationToken cancellationToken)
    {
        try
        {
            var addresses = await NameLookup.Shared.FindAsync(host, cancellationToken).ConfigureAwait(false);
            return addresses.Any(address => AlternativeNames.Plain(address).Equals(remote));
        }
        catch (Exception unknown) when (unknown is SocketException or ArgumentException)
        {
            return false;
        }
    }
}
