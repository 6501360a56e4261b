namespace KvStore.Testing;

/// <summary>
/// Describes a <see cref="ProcessCluster"/>. The options can be combined, and also apply to members that join later.
/// </summary>
public sealed record ProcessClusterOptions
{
    /// <summary>The number of members that found the cluster.</summary>
    public int Members { get; init; } = 3;

    /// <summary>The server: KvStore or etcd.</summary>
    public string Program { get; init; } = Checkout.Server;

    /// <summary>
    /// Returns extra flags for the member with the given name. They override the flags that the cluster sets.
    /// </summary>
    public Func<string, string[]> Flags { get; init; } = static _ => [];

    /// <summary>Further environment variables of each member.</summary>
    public IReadOnlyDictionary<string, string> Environment { get; init; } = new Dictionary<string, string>();

    /// <summary>The URLs begin with https, but the test's own flags configure TLS.</summary>
    public bool HasHttpsUrls { get; init; }

    /// <summary>Clients and peers use mutual TLS.</summary>
    public bool HasTls { get; init; }

    /// <summary>
    /// With TLS, all members present the first member's certificate, just as the Helm chart's pods share one
    /// certificate.
    /// </summary>
    public bool SharesCertificate { get; init; }

    /// <summary>With TLS, a folder in which the test has made the certificates ca, client, m1 and so on.</summary>
    public string? Certificates { get; init; }

    /// <summary>Peers reach each member through a <see cref="FaultyLink"/>. Clients connect directly.</summary>
    public bool HasLinks { get; init; }

    /// <summary>Each member has a <see cref="HangingDisk"/>.</summary>
    public bool HasHangingDisks { get; init; }

    /// <summary>The memory budget of each member, in the order of the members.</summary>
    public IReadOnlyList<long>? BudgetsMebibytes { get; init; }

    /// <summary>
    /// If true, a member's memory budget is enforced by a cgroup instead of being passed as --memory-bytes. This needs
    /// root.
    /// </summary>
    public bool HasControlGroups { get; init; }

    /// <summary>
    /// Fixed ports for each member. Member IDs are computed from the peer URLs, so fixed ports give a test fixed IDs.
    /// </summary>
    public IReadOnlyList<(int Client, int Peer)>? Ports { get; init; }
}
