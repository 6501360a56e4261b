namespace KvStore.Benchmarks;

/// <summary>The groups of each page, in the order of the report.</summary>
internal static class AllRows
{
    public static IReadOnlyList<RowGroup> Groups(BenchmarkOptions options) =>
        options.Page switch
        {
            Page.Large => [LargeStoreRows.OnDisk(options)],
            Page.Release => [CallRows.FullLoad(), CallRows.FullLoadOfThree(), LargeRows.LargeStore()],
            _ =>
            [
                ProductionRows.All(),
                KubernetesRows.All(),
                CallRows.OneMember(),
                WatchRows.All(),
                LeaseRows.ThreeMembers(),
                LargeRows.All(),
            ],
        };
}
