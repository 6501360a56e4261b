using Google.Protobuf;
using KvStore.Mvcc;
using KvStore.Protocol;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine;

/// <summary>
/// The limit of one prefix in a <see cref="LimitTable"/>. A value of 0 means unlimited. Immutable; any thread.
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
    /// The nearest enclosing limit, whose prefix is a prefix of this limit's. It also applies to this limit's keys.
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
    /// The error if a write would exceed this limit. Only a count or size that grows is checked, so a prefix over its
    /// limit can still be updated and shrink.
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
