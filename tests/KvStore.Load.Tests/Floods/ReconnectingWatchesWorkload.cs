using KvStore.Benchmarks;
using KvStore.Grpc.Client;
using KvStore.Primitives;

namespace KvStore.Load.Tests;

/// <summary>
/// Each call connects to one of the members, runs <see cref="WatchStreamsWorkload"/> with a key of its own, and
/// disconnects.
/// </summary>
internal sealed class ReconnectingWatchesWorkload(IReadOnlyList<string> urls, GrpcChannelOptions options, int streams)
    : IWorkload
{
    public string Name => FormattableString.Invariant($"connections with {streams:N0} watches");

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) =>
        new StepsClient(async () =>
        {
            using var channel = new GrpcChannel(urls[number % urls.Count], options);
            var watches = new WatchStreamsWorkload(streams, closesWatches: false) { Key = $"watched/{number}" };
            await watches.WatchAndPutAsync(channel);
        });
}
