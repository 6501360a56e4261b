using KvStore.Api;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>Counts the cleanings of all stores that this process has had. Any thread.</summary>
internal sealed class CleaningCounts
{
    private readonly long[] _byResult = new long[Enum.GetValues<CleaningResult>().Length];

    public void Add(CleaningResult result) => Interlocked.Increment(ref _byResult[(int)result]);

    public void WriteTo(PrometheusText text)
    {
        text.Family(MetricTable.StoreCleaningsTotal);
        text.Sample("result=\"done\"", CountOf(CleaningResult.Done));
        text.Sample("result=\"postponed\"", CountOf(CleaningResult.Postponed));
        text.Sample("result=\"failed\"", CountOf(CleaningResult.Failed));
    }

    private long CountOf(CleaningResult result) => Volatile.Read(ref _byResult[(int)result]);
}
