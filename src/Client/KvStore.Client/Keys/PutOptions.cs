using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>The options of a put.</summary>
public sealed record PutOptions
{
    /// <summary>The key is deleted when this lease ends.</summary>
    public LeaseId Lease { get; init; }

    /// <summary>True: return the previous entry.</summary>
    public bool WithPrevious { get; init; }

    /// <summary>True: keep the current value and change only the lease. The key must exist.</summary>
    public bool KeepsValue { get; init; }

    /// <summary>True: keep the current lease and change only the value. The key must exist.</summary>
    public bool KeepsLease { get; init; }

    internal static PutRequest Request(KvBytes key, KvBytes value, PutOptions? options) =>
        new()
        {
            Key = key.ToByteString(),
            Value = value.ToByteString(),
            Lease = options?.Lease.Value ?? 0,
            PrevKv = options?.WithPrevious ?? false,
            IgnoreValue = options?.KeepsValue ?? false,
            IgnoreLease = options?.KeepsLease ?? false,
        };
}

/// <summary>The result of a put.</summary>
/// <param name="Revision">The revision of the put.</param>
/// <param name="Previous">
/// The previous entry, with <see cref="PutOptions.WithPrevious"/>. Null if the key did not exist.
/// </param>
public sealed record PutResult(Revision Revision, KvEntry? Previous);

/// <summary>The result of a deletion.</summary>
/// <param name="Revision">The revision of the store afterwards. It is a new one only if a key was deleted.</param>
/// <param name="Deleted">The number of deleted keys.</param>
/// <param name="Previous">The deleted entries, if the caller asked for them.</param>
public sealed record DeleteResult(Revision Revision, long Deleted, IReadOnlyList<KvEntry> Previous);
