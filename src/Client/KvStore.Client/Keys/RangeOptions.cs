using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>How to read a range of keys.</summary>
public sealed record RangeOptions : ReadOptions
{
    /// <summary>
    /// Maximum number of entries to return. 0: all. <see cref="RangeResult.HasMore"/> shows whether there are more.
    /// </summary>
    public long EntriesMax { get; init; }

    /// <summary>True: return keys without values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>
    /// How to sort the entries. For any order except <see cref="KeyOrder.Key"/>, the member reads the whole range
    /// first.
    /// </summary>
    public KeyOrder OrderBy { get; init; }

    /// <summary>True: sort in descending order.</summary>
    public bool IsDescending { get; init; }

    internal RangeRequest ToRequest(KeyRange range) =>
        new()
        {
            Key = range.Key,
            RangeEnd = range.End,
            Revision = AtRevision.Value,
            Serializable = IsSerializable,
            Limit = EntriesMax,
            KeysOnly = KeysOnly,
            SortTarget = OrderBy switch
            {
                KeyOrder.CreateRevision => RangeRequest.Types.SortTarget.Create,
                KeyOrder.ModRevision => RangeRequest.Types.SortTarget.Mod,
                KeyOrder.Version => RangeRequest.Types.SortTarget.Version,
                KeyOrder.Value => RangeRequest.Types.SortTarget.Value,
                _ => RangeRequest.Types.SortTarget.Key,
            },
            SortOrder = (OrderBy, IsDescending) switch
            {
                (_, true) => RangeRequest.Types.SortOrder.Descend,
                (KeyOrder.Key, false) => RangeRequest.Types.SortOrder.None,
                _ => RangeRequest.Types.SortOrder.Ascend,
            },
        };
}

/// <summary>The result of reading a range.</summary>
/// <param name="Entries">The returned entries.</param>
/// <param name="Count">The number of keys in the range, including those that were not returned.</param>
/// <param name="HasMore">True if not all entries were returned.</param>
/// <param name="Revision">
/// The revision of the store when the range was read. A watch from the next revision misses no change.
/// </param>
public sealed record RangeResult(IReadOnlyList<KvEntry> Entries, long Count, bool HasMore, Revision Revision)
{
    internal static RangeResult Of(RangeResponse answer, Revision revision) =>
        new(KvEntry.All(answer.Kvs), answer.Count, answer.More, revision);
}

/// <summary>How to read keys.</summary>
public record ReadOptions
{
    /// <summary>Read the keys at this revision. Zero: the newest. A compacted revision is an error.</summary>
    public Revision AtRevision { get; init; }

    /// <summary>
    /// True: the member answers from its own data, without asking other members. This is faster and works without a
    /// leader, but the data may be old.
    /// </summary>
    public bool IsSerializable { get; init; }
}

/// <summary>How to sort the entries of a range.</summary>
public enum KeyOrder
{
    /// <summary>By the bytes of the key, which is the order in the store.</summary>
    Key,

    /// <summary>By the revision when the key was created.</summary>
    CreateRevision,

    /// <summary>By the revision when the key was last changed.</summary>
    ModRevision,

    /// <summary>By the number of puts since the key was created.</summary>
    Version,

    /// <summary>By the bytes of the value.</summary>
    Value,
}
