using KvStore.Mvcc;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// The events that are delivered together, in revision order. Each event is encoded when the first watcher needs it,
/// and a second time if a watcher needs it with prev_kv. All watchers get the same bytes.
/// </summary>
/// <remarks>
/// Each event has its own array. So a frame that waits for a slow client keeps only the bytes in memory that its stream
/// was charged for.
/// </remarks>
internal sealed class EventSequence(ReadOnlyMemory<KeyEvent> events, PassHistory history, PreviousPairs previousPairs)
{
    private const int EventsField = 11;
    private const int TypeField = 1;
    private const int KvField = 2;
    private const int PrevKvField = 3;
    private const int TypeBytes = 2;
    private const int ArrayHeadBytes = 32;

    private readonly ReadOnlyMemory<byte>[] _plain = new ReadOnlyMemory<byte>[events.Length];

    private ReadOnlyMemory<byte>[] WithPrevious => field ??= new ReadOnlyMemory<byte>[events.Length];

    public int Count => events.Length;

    /// <summary>
    /// The memory of the events encoded so far, including their slots in each <see cref="EventRun"/>.
    /// </summary>
    public long EncodedBytes { get; private set; }

    public ref readonly KeyEvent this[int position] => ref events.Span[position];

    /// <summary>Call this for each event that is added to an <see cref="EventRun"/>.</summary>
    public void CountSlot() => EncodedBytes += EventRun.SlotBytes;

    public bool Passes(int position, WatchFilters filters) =>
        (filters & (this[position].Type == KeyEventType.Put ? WatchFilters.NoPut : WatchFilters.NoDelete)) == 0;

    public ReadOnlyMemory<byte> Encoded(int position)
    {
        if (_plain[position].IsEmpty)
            _plain[position] = Encode(this[position], default);
        return _plain[position];
    }

    /// <summary>
    /// Encodes the event at the first position with its prev_kv. The caller will next ask for the events at the other
    /// positions that pass the filters, so their prev_kvs are read in the same batch.
    /// </summary>
    public ReadOnlyMemory<byte> EncodedWithPrevious(ReadOnlySpan<int> positions, WatchFilters filters)
    {
        var position = positions[0];
        if (PreviousOf(position) is not { } previous)
            return Encoded(position);
        if (WithPrevious[position].IsEmpty)
        {
            if (!previousPairs.Contains(previous))
                ReadPrevious(positions, filters);
            WithPrevious[position] = Encode(this[position], previousPairs[previous]);
        }

        return WithPrevious[position];
    }

    private void ReadPrevious(ReadOnlySpan<int> positions, WatchFilters filters)
    {
        previousPairs.Clear();
        foreach (var position in positions)
        {
            if (!Passes(position, filters) || !WithPrevious[position].IsEmpty)
                continue;
            if (PreviousOf(position) is { } previous && !previousPairs.TryAdd(previous))
                break;
        }

        previousPairs.Read(history.View);
    }

    /// <summary>
    /// As in etcd, the previous value of an event at revision r can be read unless r - 1 is compacted, whether or not
    /// the sweep has removed that value yet.
    /// </summary>
    private PairAddress? PreviousOf(int position)
    {
        ref readonly var change = ref this[position];
        return change.Previous is { } previous && change.Revision.Main > history.View.Compacted ? previous : null;
    }

    private byte[] Encode(in KeyEvent watchEvent, ReadOnlySpan<byte> previous)
    {
        var length = FieldBytes(watchEvent.KeyValue.Length);
        if (watchEvent.Type != KeyEventType.Put)
            length += TypeBytes;
        if (!previous.IsEmpty)
            length += FieldBytes(previous.Length);

        var encoded = LargeArrays.Allocate(FieldBytes(length));
        EncodedBytes += encoded.Length + ArrayHeadBytes;
        var rest = WriteFieldHead(encoded, EventsField, length);
        if (watchEvent.Type != KeyEventType.Put)
        {
            rest[0] = (TypeField << 3) | (int)Wire.WireType.Varint;
            rest[1] = (byte)watchEvent.Type;
            rest = rest[TypeBytes..];
        }

        rest = WriteField(rest, KvField, watchEvent.KeyValue.Span);
        if (!previous.IsEmpty)
            rest = WriteField(rest, PrevKvField, previous);
        Check.That(rest.IsEmpty, "an encoded event has the computed size");
        return encoded;
    }

    private static int FieldBytes(int length) => 1 + Wire.VarintSize((ulong)length) + length;

    private static Span<byte> WriteField(Span<byte> destination, int field, ReadOnlySpan<byte> bytes)
    {
        var rest = WriteFieldHead(destination, field, bytes.Length);
        bytes.CopyTo(rest);
        return rest[bytes.Length..];
    }

    private static Span<byte> WriteFieldHead(Span<byte> destination, int field, int length)
    {
        destination[0] = (byte)((field << 3) | (int)Wire.WireType.LengthDelimited);
        return destination[(1 + Wire.WriteVarint(destination[1..], (ulong)length))..];
    }
}
