using System.Globalization;
using System.Net;

namespace KvStore.Platform.Linux;

/// <summary>
/// Finds all names of an address, in the hosts file or else in DNS. .NET returns only the first one, but a pod that
/// belongs to several services has several names.
/// </summary>
public sealed class AddressNames(DnsServiceLookup dns, string hostsFile = AddressNames.HostsFile)
{
    private const string HostsFile = "/etc/hosts";

    public static Task<IReadOnlyList<string>> FindHereAsync(IPAddress address, CancellationToken stop) =>
        new AddressNames(DnsServiceLookup.OfThisMachine()).FindAsync(address, stop);

    /// <summary>Empty if the address has no name or no name server answers.</summary>
    public async Task<IReadOnlyList<string>> FindAsync(IPAddress address, CancellationToken stop)
    {
        var known = File.Exists(hostsFile)
            ? File.ReadLines(hostsFile).SelectMany(line => Names(line, address)).ToList()
            : [];
        if (known.Count > 0)
            return known;
        try
        {
            var records = await dns.FindAsync(Question(address), stop).ConfigureAwait(false);
            return [.. records.Select(static record => record.Target)];
        }
        catch (Exception silent) when (silent is IOException or InvalidDataException)
        {
            return [];
        }
    }

    private static IEnumerable<string> Names(string line, IPAddress address)
    {
        var words = line.Split('#')[0].Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries);
        return words.Length > 1 && IPAddress.TryParse(words[0], out var listed) && listed.Equals(address)
            ? words.Skip(1)
            : [];
    }

    /// <summary>
    /// The absolute DNS name for a reverse lookup: the address's bytes or nibbles in reverse order (RFC 1035, section
    /// 3.5; RFC 3596, section 2.5).
    /// </summary>
    private static string Question(IPAddress address)
    {
        var bytes = address.GetAddressBytes().AsEnumerable().Reverse();
        if (bytes.Count() == 4)
            return string.Join('.', bytes) + ".in-addr.arpa.";
        var nibbles = bytes.Select(static value =>
            string.Create(CultureInfo.InvariantCulture, $"{value & 15:x}.{value >> 4:x}")
        );
        return string.Join('.', nibbles) + ".ip6.arpa.";
    }
}
