using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// One WatchResponse without its header: the watcher's id (field 2), the bytes of fields 3 to 7, and the bytes of the events (field 11).
/// The edge adds the header (field 1). Watchers share the events, which are immutable.
/// </summary>
/// <param name="HeaderRevision">The revision for the header. Zero if the watch is canceled because of a compaction.</param>
/// <param name="WatchId">Not encoded in advance, because loading a few bytes of each watcher from memory costs more than encoding them.</param>
/// <param name="Head">The encoded fields created, canceled, compact_revision, cancel_reason and fragment.</param>
/// <param name="Events">The encoded events, each with its tag and length.</param>
/// <param name="EventsBytes">The total size of <paramref name="Events"/>.</param>
public readonly record struct WatchFrame(
    Revision HeaderRevision,
    long WatchId,
    ReadOnlyMemory<byte> Head,
    ReadOnlyMemory<ReadOnlyMemory<byte>> Events,
    long EventsBytes)
{
    public const int IdBytesMax = 1 + Wire.VarintBytesMax;

    private const byte IdTag = (2 << 3) | (int)Wire.WireType.Varint;

    /// <summary>True for a progress notification, which contains only a revision.</summary>
    public bool IsProgress { get; init; }

    /// <summary>The size of the body in bytes, which is charged to the stream's credit.</summary>
    public long Length => IdBytes(WatchId) + Head.Length + EventsBytes;

    /// <summary>Writes the field watch_id and returns its length. As in proto3, zero is left out.</summary>
    public int WriteId(Span<byte> destination)
    {
        if (WatchId == 0)
            return 0;
        destination[0] = IdTag;
        return 1 + Wire.WriteVarint(destination[1..], (ulong)WatchId);
    }

    internal static int IdBytes(long watchId) => watchId == 0 ? 0 : 1 + Wire.VarintSize((ulong)watchId);
}

/// <summary>Encodes fields 3 to 7 of WatchResponse.</summary>
internal static class WatchHead
{
    /// <summary>The id in responses that belong to no watcher: a refused watcher, or the progress of the whole stream.</summary>
    public const long NoWatcher = -1;

    private const int CreatedField = 3;
    private const int CanceledField = 4;
    private const int CompactRevisionField = 5;
    private const int CancelReasonField = 6;
    private const int FragmentField = 7;

    public static ReadOnlyMemory<byte> Fragment { get; } = Encode(fragment: true);

    public static ReadOnlyMemory<byte> Created { get; } = Encode(created: true);

    public static ReadOnlyMemory<byte> Canceled { get; } = Encode(canceled: true);

    public static ReadOnlyMemory<byte> Refused(ReadOnlySpan<byte> reason) => Encode(created: true, canceled: true, reason: reason);

    public static ReadOnlyMemory<byte> Compacted(Revision compacted) => Encode(canceled: true, compacted: compacted);

    private static ReadOnlyMemory<byte> Encode(
        bool created = false,
        bool canceled = false,
        Revision compacted = default,
        ReadOnlySpan<byte> reason = default,
        bool fragment = false)
    {
        var writer = new ByteWriter(32);
        writer.WriteBoolField(CreatedField, created);
        writer.WriteBoolField(CanceledField, canceled);
        writer.WriteInt64Field(CompactRevisionField, compacted.Value);
        writer.WriteBytesField(CancelReasonField, reason);
        writer.WriteBoolField(FragmentField, fragment);
        return writer.ToArray();
    }
}

/// <summary>Receives the frames of one stream: a queue from which the edge sends them as fast as the client reads.</summary>
public interface IWatchStreamSink
{
    /// <summary>
    /// Adds a frame to the queue. Called on the Watch lane; never blocks. The stream's credit limits the queue: the lane sends
    /// events only within <see cref="WatchLaneOptions.StreamFramesMax"/> and <see cref="WatchLaneOptions.StreamBytesMax"/>. Each
    /// frame that was written returns its credit with a Credit message. Answers to the client's requests need no credit, so the
    /// edge must stop reading requests while its queue is long. False if the stream has ended; the lane then removes it.
    /// </summary>
    bool TryWrite(in WatchFrame frame);

    /// <summary>
    /// No more frames follow for now, so the queued ones can be sent. Called once for all frames that one message to the lane
    /// creates for the stream. So an event for a hundred of its watchers wakes the stream's writer only once.
    /// </summary>
    void Flush();

    /// <summary>The client does not read, and other streams need the memory. End the stream, and confirm this with a CloseStream message.</summary>
    void GiveUp();
}
