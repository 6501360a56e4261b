using System.Globalization;
using KvStore.Api;

namespace KvStore.Server.Tests;

[Trait("Tier", "e2e")]
public sealed class RuntimeMetricsTests(SharedHttpMember shared)
{
    [Fact]
    public async Task HeapAndThreadPool_OfAMember_AreShown()
    {
        using var http = new HttpClient();
        var page = await MetricsPage.ReadAsync(http, shared.Server);
        page["dotnet_gc_heap_size_bytes"].Should().BeInRange(1, page["dotnet_gc_heap_limit_bytes"]);
        foreach (
            var name in new[]
            {
                "dotnet_gc_heap_allocated_bytes_total",
                "dotnet_thread_pool_threads",
                "dotnet_thread_pool_work_items_total",
            }
        )
            page[name].Should().BePositive(name);
    }

    [Theory]
    [InlineData("dotnet_gc_collections_total{gc_heap_generation=\"gen2\"}")]
    [InlineData("dotnet_gc_pause_time_seconds_total")]
    public void Collection_InThisProcess_IsCounted(string sample)
    {
        var before = Read(sample);
        GC.Collect();
        Read(sample).Should().BeGreaterThan(before);
    }

    private static double Read(string sample)
    {
        var text = new PrometheusText();
        RuntimeMetrics.WriteTo(text);
        return double.Parse(
            text.ToString()
                .Split('\n')
                .Single(line => line.StartsWith(sample, StringComparison.Ordinal))
                .AsSpan(sample.Length),
            CultureInfo.InvariantCulture
        );
    }
}
