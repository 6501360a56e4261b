using System.Globalization;

namespace KvStore.Primitives;

/// <summary>
/// The id of a lease. Zero means "no lease". An id that the server chooses is positive; a client may choose any other
/// number.
/// </summary>
public readonly record struct LeaseId(long Value) : IComparable<LeaseId>
{
    public static readonly LeaseId None;

    public bool IsNone => Value == 0;

    public int CompareTo(LeaseId other) => Value.CompareTo(other.Value);

    public override string ToString() => Value.ToString("x16", CultureInfo.InvariantCulture);
}
