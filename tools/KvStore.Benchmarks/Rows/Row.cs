namespace KvStore.Benchmarks;

/// <summary>One line of the comparison.</summary>
internal sealed record Row(string Name, Unit Unit, Func<RowRun, Task<Measurement>> RunAsync)
{
    /// <summary>A row whose figure is the time that its work returns.</summary>
    public static Row Timed(string name, Func<MeasuredCluster, Task<TimeSpan>> work) =>
        new(name, Unit.Seconds, async run =>
        {
            var time = await work(run.Cluster);
            return new Measurement { Figure = time.TotalSeconds }.WithPeaksOf(run.Cluster);
        });
}
