using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Archive;

/// <summary>What a member's archive needs from its environment. All of the archive's threads use it.</summary>
public sealed record ArchivePlatform
{
    private const int WithdrawalAttempts = 3;

    public required IArchiveStore Store { get; init; }

    public required IKvNode Node { get; init; }

    /// <summary>Returns the encryption keys that the key file has now.</summary>
    public required Func<ArchiveKeys> Keys { get; init; }

    /// <summary>Random numbers for encryption. In production they come from the operating system.</summary>
    public required Func<ulong> Random { get; init; }

    /// <summary>Receives events for the operator, each with a sentence or the name of an object.</summary>
    public required Action<ArchiveEvent, string> OnEvent { get; init; }

    /// <summary>
    /// Sends a question to another member, which answers with <see cref="Archiver.Answer"/>. Must not block.
    /// </summary>
    public required Action<PeerQuestion> Ask { get; init; }

    /// <summary>True if this member's data may be wrong, so that its changes must not be archived.</summary>
    internal bool IsDistrusted(NodeStatus status) =>
        status.Quarantine is not null
        || status.Suspension is { HasOtherData: true }
        || Node.IsOutvoted
        || Node.Applied.IsSuspected(status.Self);

    /// <summary>
    /// Writes a marker that tells all members that an object is about to be deleted (AR-8). False if the store refuses
    /// even this empty object.
    /// </summary>
    internal bool TryWithdraw(ulong history, string name)
    {
        for (var attempt = 0; attempt < WithdrawalAttempts; attempt++)
        {
            try
            {
                Store.TryCreate(ArchiveNames.OfWithdrawal(history, name), ReadOnlyMemory<byte>.Empty);
                return true;
            }
            catch (StorageException)
            {
                // Retry after any error. If all attempts fail, assume that the store is full: not all stores report
                // that with a known error code.
            }
        }

        return false;
    }
}

public enum ArchiveEvent
{
    BeganWriting,
    Failed,
    Recovered,
    Gap,
    BaseWritten,
    Merged,
    Expired,
    FoundDamage,
    Branched,
    DeletionRefused,

    /// <summary>The changes that waited when this member left an earlier history cannot be uploaded now.</summary>
    InheritedWaiting,
    InheritedUploaded,
    InheritedDropped,
}
