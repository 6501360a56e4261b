namespace KvStore.Server.Tests;

public sealed class RuntimeMetricsTests(SharedHttpMember shared)
{
    /// <summary>Method: each scrape allocates, so scraping leads to a collection.</summary>
    [Fact]
    public async Task CollectorHeapAndThreadPool_AreShown_AndMove()
    {
        using var http = new HttpClient();
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        var before = await MetricsPage.ReadAsync(http, shared.Server);
        var page = before;
        string[] counters = ["dotnet_gc_collections_total", "dotnet_gc_pause_time_seconds_total", "dotnet_gc_heap_allocated_bytes_total", "dotnet_thread_pool_work_items_total"];
        before.Families.Should().ContainKeys(counters);
        while (counters.FirstOrDefault(counter => Sum(page, counter) <= Sum(before, counter)) is { } unmoved)
        {
            limit.IsCancellationRequested.Should().BeFalse($"{unmoved} should grow");
            page = await MetricsPage.ReadAsync(http, shared.Server);
        }

        page["dotnet_gc_heap_size_bytes"].Should().BeInRange(1, page["dotnet_gc_heap_limit_bytes"]);
        page["dotnet_thread_pool_threads"].Should().BePositive();
    }

    private static double Sum(MetricsPage page, string family) => page.Samples.Where(sample => sample.Split('{')[0] == family).Sum(sample => page[sample]);
}
