using System.Text.RegularExpressions;
using KvStore.Api;
using static KvStore.Architecture.Tests.MarkdownPage;

namespace KvStore.Architecture.Tests;

/// <summary>Generates docs/reference/metrics.md, with the metrics of a member and of the gRPC proxy.</summary>
internal static partial class MetricsPage
{
    private static readonly (string Title, string[] Prefixes)[] _sections =
    [
        ("KvStore's own", ["kvstore_"]),
        ("Calls", ["grpc_"]),
        (
            "The member and its cluster",
            ["etcd_server_", "etcd_cluster_", "etcd_debugging_server_", "etcd_debugging_auth_"]
        ),
        (
            "Keys, watches and leases",
            ["etcd_mvcc_", "etcd_debugging_mvcc_", "etcd_debugging_lease_", "etcd_debugging_store_"]
        ),
        ("The network", ["etcd_network_"]),
        ("The disk", ["etcd_"]),
        ("The process", [""]),
    ];

    public static string Write()
    {
        var page = new MarkdownPage();
        page.Heading("# Metrics");
        page.Line(
            "A member serves these metrics at `/metrics`, on its client port and on `--listen-metrics-urls`. Where etcd has a metric, the name, the type and the labels are etcd's."
        );
        page.Line(
            "The `dotnet_` metrics replace etcd's `go_` metrics. [The alerts](alerts.md) show which ones to watch."
        );
        var ofEtcd = RowTable.Read("metrics.txt");
        var sections = MetricTable.All.ToLookup(static metric =>
            _sections
                .First(section =>
                    section.Prefixes.Any(prefix => metric.Name.StartsWith(prefix, StringComparison.Ordinal))
                )
                .Title
        );
        foreach (var (title, _) in _sections)
        {
            page.Heading($"## {title}");
            page.Table(
                ["Metric", "Type", "Meaning"],
                sections[title]
                    .OrderBy(static metric => metric.Name, StringComparer.Ordinal)
                    .Select(metric =>
                        (string[])
                            [
                                Code(metric.Name),
                                metric.Kind.ToString().ToLowerInvariant(),
                                Prose(metric.Help) + Labels(ofEtcd.Facts(metric.Name)),
                            ]
                    )
            );
        }

        page.Heading("## The gRPC proxy");
        var ofProxy = ProxyMetric()
            .Matches(File.ReadAllText(Path.Combine(Checkout.Root, "src/Edge/KvStore.Proxy/ProxyMonitoring.cs")));
        ofProxy.Should().NotBeEmpty();
        page.Table(
            ["Metric", "Type", "Meaning"],
            ofProxy.Select(static found =>
                (string[])[Code(found.Groups[1].Value), found.Groups[2].Value, Prose(found.Groups[3].Value)]
            )
        );
        return page.MadeFrom("MetricTable.cs and ProxyMonitoring.cs");
    }

    private static string Labels(IReadOnlyList<string> facts) =>
        facts is [_, not "-" and var names] ? $" Labels: {string.Join(", ", names.Split(", ").Select(Code))}." : "";

    [GeneratedRegex("""Metric\(\s*"(\w+)",\s*"(\w+)",\s*"([^"]+)",""")]
    private static partial Regex ProxyMetric();
}
