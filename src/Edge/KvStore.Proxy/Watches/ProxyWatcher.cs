using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Proxy;

/// <summary>One watch of a client. Only <see cref="WatchHub"/> changes it, under its lock.</summary>
internal sealed class ProxyWatcher(long id, WatchClient client, Topic topic)
{
    public long Id => id;

    public WatchClient Client => client;

    public Topic Topic => topic;

    /// <summary>The encoded watch ID field. Watchers share the bytes of a response's other fields.</summary>
    public byte[] EncodedId { get; } = new WatchResponse { WatchId = id }.ToByteArray();

    /// <summary>The watch at a member that supplies the events; null while this watcher is paused.</summary>
    public Feed? Feed { get; set; }

    /// <summary>The next revision to send: all earlier events were sent, and no later ones.</summary>
    public required long Next { get; set; }

    /// <summary>
    /// The lowest revision that a progress notification may report: that of the watch's start, or of the last event
    /// or progress notification sent. A lower one would make a reconnecting client receive events twice.
    /// </summary>
    public required long ProgressMin { get; set; }

    /// <summary>The highest store revision seen for this watcher; used to detect that the store was replaced.</summary>
    public long Seen { get; set; }
}

/// <summary>Watchers of the same topic get the same events.</summary>
/// <param name="Request">The encoded request, without ID and start revision.</param>
/// <param name="Caller">Decides when a member ends the watch: for lack of a permission, or of a leader.</param>
internal readonly record struct Topic(ByteString Request, CallerHeaders Caller)
{
    public static Topic Of(WatchCreateRequest request, CallerHeaders caller) =>
        new(new WatchCreateRequest(request) { WatchId = 0, StartRevision = 0 }.ToByteString(), caller);

    public WatchRequest From(long revision)
    {
        var request = WatchCreateRequest.Parser.ParseFrom(Request);
        request.StartRevision = revision;
        return new WatchRequest { CreateRequest = request };
    }
}

/// <summary>
/// One watch at a member, with the watchers that get its events. Only <see cref="WatchHub"/> changes it, under its
/// lock.
/// </summary>
internal sealed class Feed(Topic topic, long createdRevision)
{
    public Topic Topic => topic;

    /// <summary>The member's revision when it created the watch.</summary>
    public long CreatedRevision => createdRevision;

    /// <summary>This watch will still deliver every event from this revision on.</summary>
    public required long Next { get; set; }

    public HashSet<ProxyWatcher> Watchers { get; } = [];

    public Signal ProgressWanted { get; } = new();

    /// <summary>Signalled when no watcher uses this watch any more.</summary>
    public Signal Unused { get; } = new();
}
