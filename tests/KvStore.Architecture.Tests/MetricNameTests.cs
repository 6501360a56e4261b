using System.Text.RegularExpressions;
using KvStore.Api;

namespace KvStore.Architecture.Tests;

/// <summary>kvctl takes a missing metric for an older server, so a wrong name would silently end a check.</summary>
public sealed partial class MetricNameTests
{
    [Fact]
    public void Kvctl_NamesOnlyMetricsThatTheServerHas()
    {
        var histograms = MetricTable.All.Where(static metric => metric.Kind == MetricKind.Histogram);
        var served = MetricTable
            .All.Select(static metric => metric.Name)
            .Concat(histograms.SelectMany(static metric => new[] { metric.Name + "_sum", metric.Name + "_count" }));
        var named =
            from file in Checkout.Sources("src/Apps/KvStore.Ctl")
            from Match name in MetricName().Matches(File.ReadAllText(file))
            select name.Value;

        named.Should().Contain("etcd_server_has_leader").And.BeSubsetOf(served);
    }

    [GeneratedRegex(@"(?<="")(etcd|kvstore|process|grpc|dotnet)_\w+")]
    private static partial Regex MetricName();
}
