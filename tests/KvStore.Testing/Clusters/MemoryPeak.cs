namespace KvStore.Testing;

/// <summary>Measures the anonymous resident memory of a cluster's members, until it is disposed.</summary>
internal sealed class MemoryPeak : IDisposable
{
    private readonly PeriodicTimer _poll = new(TimeSpan.FromMilliseconds(100));
    private long _bytes;

    public MemoryPeak(ProcessCluster cluster) => _ = MeasureAsync(cluster);

    public long Bytes => Volatile.Read(ref _bytes);

    public void Dispose() => _poll.Dispose();

    private async Task MeasureAsync(ProcessCluster cluster)
    {
        while (await _poll.WaitForNextTickAsync())
        {
            try
            {
                foreach (var member in cluster.Members)
                    Volatile.Write(ref _bytes, Math.Max(Bytes, member.OwnMemoryBytes()));
            }
            catch (Exception gone) when (gone is IOException or InvalidOperationException)
            {
                // The member is being started, or the test will find that the member has ended.
            }
        }
    }
}
