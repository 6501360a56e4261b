namespace KvStore.Benchmarks;

/// <summary>The groups of each comparison, in the order of the report.</summary>
internal static class AllRows
{
    public static IReadOnlyList<RowGroup> Groups(BenchmarkOptions options) =>
        options.IsRelease
            ? [ReleaseRows.OneMember(), ReleaseRows.ThreeMembers(), ReleaseRows.Tails(), ReleaseRows.MillionKeys()]
            :
            [
                HeadlineRows.All(),
                UsualLoadRows.All(),
                KubernetesRows.All(),
                RebootRows.All(),
                LeaderRows.All(),
                SmallStoreRows.All(),
                CommandRows.All(),
                LargeStoreRows.All(options.Gigabytes),
            ];
}
