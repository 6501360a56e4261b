using System.Globalization;

namespace KvStore.Primitives;

/// <summary>The identity of a cluster, fixed at bootstrap. Printed in lower-case hexadecimal, as etcd does.</summary>
public readonly record struct ClusterId(ulong Value)
{
    public override string ToString() => Value.ToString("x", CultureInfo.InvariantCulture);
}

/// <summary>
/// The position of one change: the main revision of its transaction, and its position in that transaction, from 0.
/// </summary>
public readonly record struct ItemRevision(Revision Main, long Sub) : IComparable<ItemRevision>
{
    public int CompareTo(ItemRevision other)
    {
        var main = Main.CompareTo(other.Main);
        return main != 0 ? main : Sub.CompareTo(other.Sub);
    }

    public static bool operator <(ItemRevision left, ItemRevision right) => left.CompareTo(right) < 0;

    public static bool operator >(ItemRevision left, ItemRevision right) => left.CompareTo(right) > 0;

    public static bool operator <=(ItemRevision left, ItemRevision right) => left.CompareTo(right) <= 0;

    public static bool operator >=(ItemRevision left, ItemRevision right) => left.CompareTo(right) >= 0;

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Main.Value}_{Sub}");
}

/// <summary>
/// The position of an entry in the raft log. The first entry has index 1; zero means "before the log".
/// </summary>
public readonly record struct LogIndex(ulong Value) : IComparable<LogIndex>
{
    public static readonly LogIndex Zero;

    public LogIndex Next => new(Value + 1);

    /// <summary>The index before this one. Index zero has none, so asking for it breaks an invariant.</summary>
    public LogIndex Previous
    {
        get
        {
            Check.That(Value > 0, "there is no index before zero");
            return new LogIndex(Value - 1);
        }
    }

    public int CompareTo(LogIndex other) => Value.CompareTo(other.Value);

    public static LogIndex Min(LogIndex left, LogIndex right) => left.Value < right.Value ? left : right;

    public static LogIndex Max(LogIndex left, LogIndex right) => left.Value > right.Value ? left : right;

    public static LogIndex operator +(LogIndex index, ulong count) => new(index.Value + count);

    /// <summary>The distance between two indexes; the right one must not be greater.</summary>
    public static ulong operator -(LogIndex left, LogIndex right)
    {
        Check.That(left.Value >= right.Value, "a distance between log indexes is never negative");
        return left.Value - right.Value;
    }

    public static bool operator <(LogIndex left, LogIndex right) => left.Value < right.Value;

    public static bool operator >(LogIndex left, LogIndex right) => left.Value > right.Value;

    public static bool operator <=(LogIndex left, LogIndex right) => left.Value <= right.Value;

    public static bool operator >=(LogIndex left, LogIndex right) => left.Value >= right.Value;

    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}

/// <summary>The id of a member. Zero means "no member". Printed in lower-case hexadecimal, as etcd does.</summary>
public readonly record struct MemberId(ulong Value) : IComparable<MemberId>
{
    public static readonly MemberId None;

    public bool IsNone => Value == 0;

    public int CompareTo(MemberId other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString("x", CultureInfo.InvariantCulture);
}

/// <summary>
/// Connects a command or a read to the call that waits for it on this member. Zero means that no call waits.
/// </summary>
public readonly record struct RequestId(ulong Value)
{
    public static readonly RequestId None;

    public bool IsNone => Value == 0;

    public override string ToString() => Value.ToString("x", System.Globalization.CultureInfo.InvariantCulture);
}

/// <summary>A raft term: the logical clock of elections. On one member it never decreases.</summary>
public readonly record struct Term(ulong Value) : IComparable<Term>
{
    public static readonly Term Zero;

    public Term Next => new(Value + 1);

    public static Term Max(Term left, Term right) => left > right ? left : right;

    public int CompareTo(Term other) => Value.CompareTo(other.Value);

    public static bool operator <(Term left, Term right) => left.Value < right.Value;

    public static bool operator >(Term left, Term right) => left.Value > right.Value;

    public static bool operator <=(Term left, Term right) => left.Value <= right.Value;

    public static bool operator >=(Term left, Term right) => left.Value >= right.Value;

    public override string ToString() => Value.ToString(System.Globalization.CultureInfo.InvariantCulture);
}
