using System.Buffers.Text;
using System.Text;
using Google.Protobuf;

namespace KvStore.Load;

/// <summary>
/// The objects of one kind, such as pods: their keys, and what is known about them. Objects have numbers from 0.
/// Thread-safe.
/// </summary>
internal sealed class KubernetesResource
{
    // A key is the prefix, a hash, a dash and the number. The hash scatters new keys among the old ones, as random
    // names do.
    private const int HashDigits = 8;
    private const int NumberDigits = 10;
    private const int NameBytes = HashDigits + 1 + NumberDigits;

    private long _lastStamp;

    /// <param name="prefix">The prefix of its keys.</param>
    /// <param name="valueBytes">The size of each value.</param>
    /// <param name="stored">The number of objects at the start.</param>
    /// <param name="added">The most objects that the run adds.</param>
    /// <param name="isEvents">True for Kubernetes' events, which have leases and are not watched.</param>
    /// <param name="tally">Collects the faults.</param>
    public KubernetesResource(
        string prefix,
        int valueBytes,
        long stored,
        long added,
        bool isEvents,
        KubernetesTally tally
    )
    {
        Prefix = ByteString.CopyFromUtf8(prefix);
        End = KeySpace.EndOf(prefix);
        ValueBytes = valueBytes;
        Stored = stored;
        Keys = new KeyLedger(stored + added, NameOf, tally);
        Changes = isEvents ? null : new ChangeLedger(NameOf, tally);
        // Each resource starts at its own stamp. Equal stamps give equal values, which would compress better than real
        // data.
        _lastStamp = (long)Primitives.Crc32C.Of(Prefix.Span) << 30;
    }

    /// <summary>The position among the resources of a run, from 0.</summary>
    public required int Index { get; init; }

    public ByteString Prefix { get; }

    public ByteString End { get; }

    public int ValueBytes { get; }

    public long Stored { get; }

    public KeyLedger Keys { get; }

    /// <summary>Checks the watch events of this resource. Null if the resource is not watched.</summary>
    public ChangeLedger? Changes { get; }

    /// <summary>A positive number that identifies one put and its value.</summary>
    public long NextStamp() => Interlocked.Increment(ref _lastStamp);

    public ByteString KeyOf(long number) => KeyOf(unchecked((uint)number * 0x9E3779B1), number);

    /// <summary>A key that sorts after roughly this fraction of the resource's keys.</summary>
    public ByteString KeyAfter(double share) => KeyOf((uint)(share * uint.MaxValue), 0);

    /// <summary>Finds the object number in a key. False if the run cannot have written this key.</summary>
    public bool TryNumberOf(ReadOnlySpan<byte> key, out long number)
    {
        number = 0;
        return key.Length == Prefix.Length + NameBytes
            && Utf8Parser.TryParse(key[^NumberDigits..], out number, out _)
            && number >= 0
            && number < Keys.Capacity
            && key.SequenceEqual(KeyOf(number).Span);
    }

    public ObjectVersion VersionOf(long modRevision, ReadOnlySpan<byte> value) =>
        new(modRevision, ObjectValues.StampOf(value, ValueBytes));

    private string NameOf(long number) => Encoding.UTF8.GetString(KeyOf(number).Span);

    private ByteString KeyOf(uint hash, long number)
    {
        var key = new byte[Prefix.Length + NameBytes];
        Prefix.Span.CopyTo(key);
        var name = key.AsSpan(Prefix.Length);
        Utf8Formatter.TryFormat(hash, name, out _, new('x', HashDigits));
        name[HashDigits] = (byte)'-';
        Utf8Formatter.TryFormat(number, name[^NumberDigits..], out _, new('D', NumberDigits));
        return UnsafeByteOperations.UnsafeWrap(key);
    }
}
