using KvStore.Primitives;
using KvStore.Protocol.Mvcc;

namespace KvStore.Client;

/// <summary>A key with its value and revisions, as it was at one revision of the store.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value. Empty for a deleted key, or if only keys were requested.</param>
/// <param name="CreateRevision">The revision when the key was created.</param>
/// <param name="ModRevision">The revision when the key was last changed.</param>
/// <param name="Version">The number of puts since the key was created. 0 for a deleted key.</param>
/// <param name="Lease">The key's lease, or <see cref="LeaseId.None"/>.</param>
public sealed record KvEntry(
    KvBytes Key,
    KvBytes Value,
    Revision CreateRevision,
    Revision ModRevision,
    long Version,
    LeaseId Lease
)
{
    internal static KvEntry Of(KeyValue kv) =>
        new(
            kv.Key,
            kv.Value,
            new Revision(kv.CreateRevision),
            new Revision(kv.ModRevision),
            kv.Version,
            new LeaseId(kv.Lease)
        );

    internal static KvEntry? OrNone(KeyValue? kv) => kv is null ? null : Of(kv);

    internal static IReadOnlyList<KvEntry> All(IReadOnlyCollection<KeyValue> kvs)
    {
        if (kvs.Count == 0)
            return [];
        var entries = new List<KvEntry>(kvs.Count);
        foreach (var kv in kvs)
            entries.Add(Of(kv));
        return entries;
    }
}
