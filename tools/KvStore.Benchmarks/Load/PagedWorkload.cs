using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Load;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>
/// Reads all keys of a key space page by page, as clients without RangeStream do. One call reads all pages, at one
/// revision. The first key of each page is calculated, so that answers need not be decoded.
/// </summary>
/// <param name="keys">The existing keys.</param>
/// <param name="pageKeys">The number of keys in a page.</param>
/// <param name="options">The options of the calls.</param>
internal sealed class PagedWorkload(KeySpace keys, long pageKeys, CallOptions options) : IWorkload
{
    public string Name => "pages";

    public ILoadClient ClientOf(int number, LoadPlan plan, Prng random) =>
        new Client(plan.ChannelOf(number), keys, pageKeys, options);

    private sealed class Client(GrpcChannel channel, KeySpace keys, long pageKeys, CallOptions options) : ILoadClient
    {
        public async ValueTask<long> CallAsync(CancellationToken cancellationToken)
        {
            var first = await channel.UnaryAsync(
                RangeWorkload.Path,
                new RangeRequest { Key = keys.Key(0), KeysOnly = true },
                RangeResponse.Parser,
                options,
                cancellationToken
            );
            long bytes = 0;
            for (long begin = 0; begin < keys.Count; begin += pageKeys)
            {
                var page = new RangeRequest
                {
                    Key = keys.Key(begin),
                    RangeEnd = keys.End,
                    Limit = pageKeys,
                    Revision = first.Header.Revision,
                };
                bytes += await channel.UnaryAsync(
                    RangeWorkload.Path,
                    page.ToByteArray(),
                    static answer => answer.Length,
                    options,
                    cancellationToken
                );
            }

            return bytes;
        }

        public void Dispose() { }
    }
}
