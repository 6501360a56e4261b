using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.Protocol.PrefixLimits;

namespace KvStore.StateMachine;

/// <summary>
/// The limits by prefix. Immutable: a change creates a new table, so any thread may read it. Usage is not stored,
/// because the index knows it (ADR 0036).
/// </summary>
public sealed class LimitTable
{
    /// <summary>
    /// The maximum number of prefix limits. Each adds ten metric series, and each change rebuilds the table.
    /// </summary>
    public const int LimitsMax = 1000;

    /// <summary>
    /// The maximum length of a prefix. Error messages contain the prefix, and clients accept only 8 KiB of headers.
    /// </summary>
    public const int PrefixBytesMax = 256;

    public static readonly LimitTable Empty = new([]);

    private readonly PrefixLimit[] _limits;

    private LimitTable(List<Limit> records)
    {
        records.Sort(static (one, other) => one.Prefix.Span.SequenceCompareTo(other.Prefix.Span));
        _limits = new PrefixLimit[records.Count];
        for (var i = 0; i < _limits.Length; i++)
            _limits[i] = new PrefixLimit(records[i], Containing(records[i].Prefix.Span, i - 1));
    }

    /// <summary>Sorted by prefix.</summary>
    public IReadOnlyList<PrefixLimit> All => _limits;

    public bool IsEmpty => _limits.Length == 0;

    /// <summary>
    /// The limit with the longest prefix of a key. <see cref="PrefixLimit.Outer"/> leads to the key's other limits.
    /// </summary>
    public PrefixLimit? Innermost(ReadOnlySpan<byte> key)
    {
        int low = 0,
            high = _limits.Length;
        while (low < high)
        {
            var middle = (low + high) >> 1;
            if (_limits[middle].Prefix.Span.SequenceCompareTo(key) <= 0)
                low = middle + 1;
            else
                high = middle;
        }

        return Containing(key, low - 1);
    }

    /// <summary>The limit of exactly this prefix, or null.</summary>
    public PrefixLimit? Find(ReadOnlySpan<byte> prefix) =>
        Innermost(prefix) is { } limit && limit.Prefix.Length == prefix.Length ? limit : null;

    /// <summary>Validates a request to set a limit. Returns the error, or null and the resulting limit.</summary>
    public EtcdError? CheckSet(LimitSetRequest request, out Limit record)
    {
        var before = Find(request.Prefix.Span);
        record = new Limit
        {
            Prefix = request.Prefix,
            Keys = request.HasKeys ? request.Keys : before?.Keys ?? 0,
            Bytes = request.HasBytes ? request.Bytes : before?.Bytes ?? 0,
            WritesPerSecond = request.HasWritesPerSecond ? request.WritesPerSecond : before?.WritesPerSecond ?? 0,
            BytesPerSecond = request.HasBytesPerSecond ? request.BytesPerSecond : before?.BytesPerSecond ?? 0,
        };
        return Validate(record) ?? (before is null && _limits.Length >= LimitsMax ? LimitErrors.TooManyLimits : null);
    }

    /// <summary>True if a stored or imported record is a valid limit of this prefix.</summary>
    public static bool IsRecord(ReadOnlySpan<byte> prefix, ReadOnlySpan<byte> value) =>
        LimitRecords.Decode(value) is { } record
        && prefix.SequenceEqual(record.Prefix.Span)
        && Validate(record) is null;

    public static LimitTable Load(IOrderedStore store)
    {
        var records = new List<Limit>();
        var table = StateTables.Limits;
        using var scan = store.Scan(table, [table[0], (byte)(table[1] + 1)]);
        while (scan.MoveNext())
        {
            Check.That(IsRecord(scan.Key[table.Length..], scan.Value), "a stored limit is valid");
            records.Add(LimitRecords.Decode(scan.Value)!);
        }

        return new LimitTable(records);
    }

    internal LimitTable With(Limit record) => new([.. RecordsExcept(Find(record.Prefix.Span)), record]);

    internal LimitTable Without(PrefixLimit removed) => new([.. RecordsExcept(removed)]);

    private IEnumerable<Limit> RecordsExcept(PrefixLimit? removed) =>
        _limits.Where(limit => limit != removed).Select(static limit => limit.Record);

    /// <summary>
    /// Finds the limit with the longest prefix of the key. It is the last limit that sorts at or before the key, or one
    /// that encloses that limit.
    /// </summary>
    private PrefixLimit? Containing(ReadOnlySpan<byte> key, int lastBefore)
    {
        var limit = lastBefore < 0 ? null : _limits[lastBefore];
        while (limit is not null && !key.StartsWith(limit.Prefix.Span))
            limit = limit.Outer;
        return limit;
    }

    private static EtcdError? Validate(Limit record) =>
        record switch
        {
            { Prefix.Length: 0 or > PrefixBytesMax } => LimitErrors.InvalidPrefix,
            { Keys: < 0 } or { Bytes: < 0 } or { WritesPerSecond: < 0 } or { BytesPerSecond: < 0 } =>
                LimitErrors.Negative,
            { Keys: 0, Bytes: 0, WritesPerSecond: 0, BytesPerSecond: 0 } => LimitErrors.NothingLimited,
            _ => null,
        };
}
