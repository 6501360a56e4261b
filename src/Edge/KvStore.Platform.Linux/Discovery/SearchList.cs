using System.Globalization;

namespace KvStore.Platform.Linux;

/// <summary>
/// Completes DNS names like the C library (resolv.conf(5)): in Kubernetes, "etcd" becomes
/// "etcd.NAMESPACE.svc.cluster.local". A name with fewer than <paramref name="DotsMin"/> dots is first tried with each
/// domain in order, then unchanged.
/// </summary>
public sealed record SearchList(IReadOnlyList<string> Domains, int DotsMin)
{
    private const int DotsMinDefault = 1;
    private const int DotsMinMax = 15;

    /// <summary>
    /// Parses resolv.conf; the last line of each kind counts. Without a search list, the host name's domain is used.
    /// </summary>
    public static SearchList Read(IEnumerable<string> lines, string hostName)
    {
        var list = new SearchList(
            hostName.Split('.', 2) is [_, { Length: > 0 } domain] ? [domain] : [],
            DotsMinDefault
        );
        foreach (var line in lines)
        {
            list = line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries) switch
            {
                ["search" or "domain", .. var domains] => list with { Domains = domains },
                ["options", .. var options] => options.Aggregate(list, static (list, option) => list.With(option)),
                _ => list,
            };
        }

        return list;
    }

    /// <summary>The names to look up, in order. A name that ends with a dot is already complete.</summary>
    public IEnumerable<string> Complete(string name)
    {
        if (name.EndsWith('.'))
            return [name];
        var inDomains = Domains
            .Select(domain => $"{name}.{domain.Trim('.')}")
            .Where(static name => !name.EndsWith('.'));
        return name.Count(static c => c == '.') >= DotsMin ? [name, .. inDomains] : [.. inDomains, name];
    }

    private SearchList With(string option)
    {
        if (option.Split(':', 2) is not ["ndots", var digits])
            return this;
        if (!int.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out var dots))
            return this;
        return this with { DotsMin = Math.Min(dots, DotsMinMax) };
    }
}
