using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Proxy;

/// <summary>
/// The events of whole revisions: one response of a member, or all its fragments. Encoded once for all watchers.
/// </summary>
internal sealed class EventBatch(List<WatchResponse> fragments)
{
    private readonly List<byte[]> _encoded = fragments.ConvertAll(static fragment => Encode(fragment, 0));

    public ResponseHeader Header => fragments[^1].Header;

    public long FirstRevision => fragments[0].Events[0].Kv.ModRevision;

    public long LastRevision => fragments[^1].Events[^1].Kv.ModRevision;

    public int Count => fragments.Sum(static fragment => fragment.Events.Count);

    /// <summary>The encoded responses with the events from this revision on, without a watch ID.</summary>
    public List<byte[]> From(long revision)
    {
        if (revision <= FirstRevision)
            return _encoded;
        var needed = fragments.Where(fragment => fragment.Events[^1].Kv.ModRevision >= revision);
        return [.. needed.Select(fragment => Encode(fragment, revision))];
    }

    private static byte[] Encode(WatchResponse fragment, long revision) =>
        new WatchResponse
        {
            Header = fragment.Header,
            Fragment = fragment.Fragment,
            Events = { fragment.Events.Where(change => change.Kv.ModRevision >= revision) },
        }.ToByteArray();
}
