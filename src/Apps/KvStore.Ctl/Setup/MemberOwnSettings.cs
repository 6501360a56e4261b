namespace KvStore.Ctl;

/// <summary>Decides which lines of settings.env belong to a single member, and so must not reach the others.</summary>
internal static class MemberOwnSettings
{
    /// <summary>These say who a member is, and whether it founds or joins a cluster.</summary>
    private static readonly string[] _identity =
    [
        "ETCD_ADVERTISE_CLIENT_URLS",
        "ETCD_ALLOW_FOUNDING",
        "ETCD_CONFIG_FILE",
        "ETCD_INITIAL_ADVERTISE_PEER_URLS",
        "ETCD_INITIAL_CLUSTER",
        "ETCD_INITIAL_CLUSTER_STATE",
        "ETCD_INITIAL_CLUSTER_TOKEN",
        "ETCD_MACHINE",
        MemberSettings.ForceVariable,
    ];

    /// <summary>
    /// Whether the named member's file leaves this line out. A listen URL or a certificate's path may fit all members,
    /// so it is left out only if it has the host or the files of another member.
    /// </summary>
    public static bool IsWithheld(string variable, string value, string name, List<RecordedMember> members)
    {
        if (_identity.Contains(variable))
            return true;
        var others = members.Where(member => member.Name != name);
        if (variable.StartsWith("ETCD_LISTEN_", StringComparison.Ordinal))
            return HostsOf(value.Split(','))
                .Intersect(HostsOf(others.SelectMany(static other => other.PeerUrls)))
                .Any();
        return others.Any(other => IsFileOf(other.Name, value.Trim()));
    }

    private static IEnumerable<string> HostsOf(IEnumerable<string> urls) =>
        urls.Select(static text => Uri.TryCreate(text, UriKind.Absolute, out var url) ? url.Host : null)
            .OfType<string>();

    private static bool IsFileOf(string name, string path) =>
        path == $"{MemberFile.CertificatesDirectory}/{name}.crt"
        || path == $"{MemberFile.CertificatesDirectory}/{name}.key";
}
