namespace KvStore.Testing;

/// <summary>Describes a <see cref="ProcessCluster"/>. The options can be combined, and also apply to joiners.</summary>
public sealed record ProcessClusterOptions
{
    /// <summary>The number of members that found the cluster.</summary>
    public int Members { get; init; } = 3;

    /// <summary>The server: KvStore or etcd.</summary>
    public string Program { get; init; } = Checkout.Server;

    /// <summary>Gives further flags by a member's name. They override the flags that the cluster sets.</summary>
    public Func<string, string[]> Flags { get; init; } = static _ => [];

    /// <summary>Clients and peers use mutual TLS.</summary>
    public bool HasTls { get; init; }

    /// <summary>With TLS, all members present the certificate of m1, as the pods of the chart share one.</summary>
    public bool SharesCertificate { get; init; }

    /// <summary>With TLS, a folder in which the test has made the certificates ca, client, m1 and so on.</summary>
    public string? Certificates { get; init; }

    /// <summary>Peers reach each member through a <see cref="FaultyLink"/>. Clients connect directly.</summary>
    public bool HasLinks { get; init; }

    /// <summary>Each member has a <see cref="HangingDisk"/>.</summary>
    public bool HasHangingDisks { get; init; }

    /// <summary>The memory budgets of m1, m2 and so on.</summary>
    public IReadOnlyList<long>? BudgetsMebibytes { get; init; }

    /// <summary>Each budget is the limit of a <see cref="ControlGroup"/> instead of a flag. This needs root.</summary>
    public bool HasControlGroups { get; init; }

    /// <summary>The ports of m1, m2 and so on, for a test that depends on the IDs that follow from them.</summary>
    public IReadOnlyList<(int Client, int Peer)>? Ports { get; init; }
}
