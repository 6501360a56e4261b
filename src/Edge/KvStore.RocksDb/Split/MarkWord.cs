namespace KvStore.RocksDb;

/// <summary>The deletion marks of a group of 64 revisions, with one bit for each revision.</summary>
/// <remarks>
/// Most transactions have few sub revisions, and a deletion of a range has many. So there are two kinds of groups, told
/// apart by their lowest bit. A revision (main, sub) belongs:
/// <code>
/// if sub is below 8   to the group (main - main % 64, 2 * sub)    as bit main % 64
/// otherwise           to the group (main, sub - sub % 64 + 1)     as bit sub % 64
/// </code>
/// </remarks>
internal readonly record struct MarkWord(UInt128 Group, ulong Bits)
{
    private const int LastBit = 63;
    private const int MainShift = 64;
    private const uint FewSubs = 8;

    /// <summary>The word that marks only this revision.</summary>
    public static MarkWord Of(UInt128 revision)
    {
        var main = (ulong)(revision >> MainShift);
        var sub = (ulong)revision;
        var bit = (sub < FewSubs ? main : sub) & LastBit;
        var group = sub < FewSubs ? new UInt128(main - bit, 2 * sub) : new UInt128(main, sub - bit + 1);
        return new MarkWord(group, 1UL << (int)bit);
    }

    /// <summary>The lowest and the highest group to which a revision in [first, last] can belong.</summary>
    public static (UInt128 Lowest, UInt128 Highest) GroupsOf(UInt128 first, UInt128 last)
    {
        var withoutSub = first >> MainShift << MainShift;
        return (Of(withoutSub).Group, last | ((2 * FewSubs) - 1));
    }

    /// <summary>Keeps only the marks of the revisions in [first, last].</summary>
    public MarkWord Within(UInt128 first, UInt128 last)
    {
        var outside = 0UL;
        for (var bit = 0; bit <= LastBit && RevisionAt(bit) < first; bit++)
            outside |= 1UL << bit;
        for (var bit = LastBit; bit >= 0 && RevisionAt(bit) > last; bit--)
            outside |= 1UL << bit;
        return new MarkWord(Group, Bits & ~outside);
    }

    private UInt128 RevisionAt(int bit)
    {
        var main = (ulong)(Group >> MainShift);
        var low = (ulong)Group;
        return low % 2 == 0 ? new UInt128(main + (ulong)bit, low / 2) : new UInt128(main, low - 1 + (ulong)bit);
    }
}
