namespace KvStore.Interop.Tests;

/// <summary>
/// Maps the member IDs of the two compared clusters to shared numbers, because each cluster chooses its own IDs.
/// Numbers in requests are replaced with IDs before sending, and IDs in answers are replaced with numbers.
/// </summary>
internal sealed class MemberIds
{
    /// <summary>
    /// The lowest of the numbers that stand in for member IDs in both compared clusters. Requests use lower values as
    /// IDs that belong to no member.
    /// </summary>
    private const ulong NumberMin = 9_000;

    private readonly List<ulong>[] _ids =
    [
        [],
        [],
    ];

    /// <summary>
    /// Takes a member's IDs in etcd (expected) and KvStore (actual), and returns the one number that stands in for
    /// both. A new member gets the next free number.
    /// </summary>
    public ulong Add(ulong expected, ulong actual)
    {
        if (_ids[0].IndexOf(expected) is >= 0 and var known)
            return NumberMin + (ulong)known;
        _ids[0].Add(expected);
        _ids[1].Add(actual);
        return NumberMin + (ulong)_ids[0].Count - 1;
    }

    public ulong IdOf(int side, ulong number) =>
        number >= NumberMin && number < NumberMin + (ulong)_ids[side].Count
            ? _ids[side][(int)(number - NumberMin)]
            : number;

    public ulong NumberOf(int side, ulong id) => _ids[side].IndexOf(id) is >= 0 and var at ? NumberMin + (ulong)at : id;
}
