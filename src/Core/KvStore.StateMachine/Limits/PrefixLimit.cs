using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Protocol;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine;

/// <summary>
/// The limit of one prefix in a <see cref="LimitTable"/>. A figure of 0 is unlimited. Immutable; any thread.
/// </summary>
public sealed class PrefixLimit
{
    private readonly byte[] _end;

    internal PrefixLimit(Limit record, PrefixLimit? outer)
    {
        Record = record;
        Outer = outer;
        var raised = Prefix.Span.TrimEnd(byte.MaxValue);
        _end = raised.IsEmpty ? [0] : [.. raised[..^1], (byte)(raised[^1] + 1)];
    }

    public ByteString Prefix => Record.Prefix;

    /// <summary>
    /// The prefix in printable ASCII, for errors and metrics. Different prefixes have different names.
    /// </summary>
    public string Name => field ??= LimitErrors.NameOf(Prefix.Span);

    public long Keys => Record.Keys;

    public long Bytes => Record.Bytes;

    public long WritesPerSecond => Record.WritesPerSecond;

    public long BytesPerSecond => Record.BytesPerSecond;

    /// <summary>
    /// The limit of the longest prefix with which this prefix begins. It also applies to all keys of this one.
    /// </summary>
    public PrefixLimit? Outer { get; }

    internal Limit Record { get; }

    /// <summary>The end of the prefix's range; one zero byte if it has no end.</summary>
    internal ReadOnlySpan<byte> End => _end;

    public RangeSize Measure(MvccReader reader) => reader.Measure(Prefix.Span, _end);

    public LimitUse UseIn(MvccReader reader)
    {
        var used = Measure(reader);
        return new LimitUse
        {
            Limit = Record.Clone(),
            UsedKeys = used.Keys,
            UsedBytes = used.Bytes,
        };
    }

    internal bool Restricts(RangeSize growth) => (Keys > 0 && growth.Keys > 0) || (Bytes > 0 && growth.Bytes > 0);

    /// <summary>
    /// Only a figure that grows can refuse a write. So a prefix above its limit can still be changed, and can shrink.
    /// </summary>
    internal EtcdError? Refusal(MvccReader reader, RangeSize growth)
    {
        if (!Restricts(growth))
            return null;
        var after = Measure(reader).Plus(growth);
        if (Keys > 0 && growth.Keys > 0 && after.Keys > Keys)
            return LimitErrors.TooManyKeys(this, after.Keys);
        return Bytes > 0 && growth.Bytes > 0 && after.Bytes > Bytes
            ? LimitErrors.TooManyBytes(this, after.Bytes)
            : null;
    }
}
