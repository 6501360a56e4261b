using System.Globalization;
using KvStore.Grpc;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>
/// For `--discovery-srv`: finds the endpoints in DNS, in the SRV records of _etcd-client-ssl._tcp and _etcd-client._tcp
/// under the domain. If there are none, `--endpoints` is used.
/// </summary>
internal static class DiscoveredEndpoints
{
    private static readonly (string Scheme, string Service)[] _services =
    [
        ("https", "etcd-client-ssl"),
        ("http", "etcd-client"),
    ];

    /// <summary>Returns null if `--endpoints` is to be used.</summary>
    public static async Task<IReadOnlyList<string>?> FindAsync(
        ParseResult flags,
        Func<DnsServiceLookup> names,
        TextWriter errors,
        CancellationToken stopping
    )
    {
        if (flags.Value(GlobalFlags.DiscoverySrv) is not { Length: > 0 } domain)
            return null;
        var suffix = flags.Value(GlobalFlags.DiscoverySrvName) is { Length: > 0 } cluster ? "-" + cluster : "";
        var lookup = names();
        var found = new List<string>();
        var problems = new List<string>();
        foreach (var (scheme, service) in _services)
        {
            var name = $"_{service}{suffix}._tcp.{domain}";
            try
            {
                var records = await lookup.FindAsync(GoText.ToUnicode(name), stopping);
                // An empty target means that the domain does not offer the service (RFC 2782).
                found.AddRange(
                    records
                        .Select(record =>
                            string.Create(CultureInfo.InvariantCulture, $"{scheme}://{record.Target}:{record.Port}")
                        )
                        .Where(static endpoint => MemberUrl.TryRead(endpoint, out _, out _))
                );
                if (records.Count == 0)
                    problems.Add($"lookup {name}: no such host");
            }
            catch (Exception unanswered) when (unanswered is IOException or InvalidDataException)
            {
                problems.Add($"lookup {name}: {GoText.Of(unanswered.Message)}");
            }
        }

        if (problems.Count == _services.Length)
            throw CtlException.Failure("dns lookup errors: " + string.Join(" and ", problems));
        if (!flags.Value(GlobalFlags.InsecureDiscovery))
            DropInsecure(found, errors);
        return found.Count > 0 ? [.. found.Select(GoText.Of)] : null;
    }

    private static void DropInsecure(List<string> found, TextWriter errors)
    {
        foreach (var endpoint in found.Where(IsInsecure))
            errors.Write($"ignoring discovered insecure endpoint {GoText.Quote(GoText.Of(endpoint))}\n");
        found.RemoveAll(IsInsecure);
    }

    private static bool IsInsecure(string endpoint) => endpoint.StartsWith("http://", StringComparison.Ordinal);
}
