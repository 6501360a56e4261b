using KvStore.Primitives;

namespace KvStore.Mvcc;

/// <summary>
/// What <see cref="KvHash"/> must know about the versions of keys. The index or the key table answers.
/// </summary>
internal interface IKeyHistory
{
    Revision Compacted { get; }

    /// <summary>True if a stored put is still its key's live version at a revision that is not before it.</summary>
    bool IsLive(ReadOnlySpan<byte> key, ItemRevision put, Revision at);

    /// <summary>True if a key exists at a revision, which must not be compacted.</summary>
    bool Exists(ReadOnlySpan<byte> key, Revision at);

    /// <summary>
    /// True if any key that exists at a revision meets the condition. The condition gets the key and the revision
    /// that created it.
    /// </summary>
    bool AnyLive(Revision at, Func<ReadOnlySpan<byte>, Revision, bool> condition);
}
