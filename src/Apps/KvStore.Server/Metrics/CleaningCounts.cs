using KvStore.Api;
using KvStore.RocksDb;

namespace KvStore.Server;

/// <summary>Counts the cleanings of all stores that this process has had. Any thread.</summary>
internal sealed class CleaningCounts
{
    private const string Name = "kvstore_store_cleanings_total";

    private readonly long[] _byResult = new long[Enum.GetValues<CleaningResult>().Length];

    public void Add(CleaningResult result) => Interlocked.Increment(ref _byResult[(int)result]);

    public void WriteTo(PrometheusText text)
    {
        text.Family(Name);
        text.Sample(Name, "result=\"done\"", CountOf(CleaningResult.Done));
        text.Sample(Name, "result=\"postponed\"", CountOf(CleaningResult.Postponed));
        text.Sample(Name, "result=\"failed\"", CountOf(CleaningResult.Failed));
    }

    private long CountOf(CleaningResult result) => Volatile.Read(ref _byResult[(int)result]);
}
