using KvStore.Primitives;

namespace KvStore.StateMachine;

/// <summary>
/// An <c>etcdserverpb.RangeRequest</c>, read without copying; see <see cref="PutFields"/>. Enums are plain numbers
/// here, because a client may send any number.
/// </summary>
public readonly ref struct RangeFields
{
    public ReadOnlySpan<byte> Key { get; init; }

    /// <summary>Empty means a single key. One zero byte means "no upper bound".</summary>
    public ReadOnlySpan<byte> End { get; init; }

    /// <summary>The maximum number of pairs. Zero or a negative number means no limit.</summary>
    public long Limit { get; init; }

    public Revision Revision { get; init; }

    public int SortOrder { get; init; }

    public int SortTarget { get; init; }

    public bool Serializable { get; init; }

    public bool KeysOnly { get; init; }

    public bool CountOnly { get; init; }

    /// <summary>The revision filters are inclusive; zero disables a filter.</summary>
    public long MinModRevision { get; init; }

    public long MaxModRevision { get; init; }

    public long MinCreateRevision { get; init; }

    public long MaxCreateRevision { get; init; }

    public bool HasRevisionFilters => (MinModRevision | MaxModRevision | MinCreateRevision | MaxCreateRevision) != 0;

    public static bool TryRead(ReadOnlySpan<byte> encoded, out RangeFields range)
    {
        ReadOnlySpan<byte> key = default,
            end = default;
        // Holds the varint fields 3 to 13, indexed by field number.
        Span<ulong> numbers = stackalloc ulong[14];
        numbers.Clear();
        range = default;
        while (!encoded.IsEmpty)
        {
            if (!Wire.TryReadField(ref encoded, out var field, out var type, out var number, out var bytes))
                return false;
            switch (field)
            {
                case 1 when type == Wire.WireType.LengthDelimited:
                    key = bytes;
                    break;
                case 2 when type == Wire.WireType.LengthDelimited:
                    end = bytes;
                    break;
                case >= 3 and <= 13 when type == Wire.WireType.Varint:
                    numbers[field] = number;
                    break;
                default:
                    break;
            }
        }

        range = new RangeFields
        {
            Key = key,
            End = end,
            Limit = (long)numbers[3],
            Revision = new Revision((long)numbers[4]),
            SortOrder = (int)numbers[5],
            SortTarget = (int)numbers[6],
            Serializable = numbers[7] != 0,
            KeysOnly = numbers[8] != 0,
            CountOnly = numbers[9] != 0,
            MinModRevision = (long)numbers[10],
            MaxModRevision = (long)numbers[11],
            MinCreateRevision = (long)numbers[12],
            MaxCreateRevision = (long)numbers[13],
        };
        return true;
    }
}

/// <summary>The numbers of <c>RangeRequest.SortOrder</c>.</summary>
internal static class SortOrders
{
    public const int None = 0;
    public const int Ascend = 1;
    public const int Descend = 2;
}

/// <summary>The numbers of <c>RangeRequest.SortTarget</c>.</summary>
internal static class SortTargets
{
    public const int Key = 0;
    public const int Version = 1;
    public const int Create = 2;
    public const int Mod = 3;
    public const int Value = 4;
}
