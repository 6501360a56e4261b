namespace KvStore.Benchmarks;

/// <summary>A group's cluster for one side. It starts at its first use, and anew after a disposal.</summary>
internal sealed class ClusterOnDemand(RowGroup group, string program) : IDisposable
{
    private MeasuredCluster? _cluster;

    public async Task<MeasuredCluster> GetAsync()
    {
        if (_cluster is not null)
            return _cluster;
        _cluster = await MeasuredCluster.StartAsync(
            program,
            group.Members,
            further: ServerProgram.Of(program).KubeadmFlags,
            usesTls: group.UsesTls,
            volume: group.Volume
        );
        if (group.PinsFiles)
            _cluster.PinFiles();
        await group.PrepareAsync(_cluster);
        return _cluster;
    }

    public void Dispose()
    {
        _cluster?.Dispose();
        _cluster = null;
    }
}
