using KvStore.Node;
using KvStore.Platform;

namespace KvStore.Archive;

/// <summary>What a member's archive needs from its environment. All of its threads use it.</summary>
public sealed record ArchivePlatform
{
    private const int WithdrawalAttempts = 3;

    public required IArchiveStore Store { get; init; }

    public required IKvNode Node { get; init; }

    /// <summary>The keys as the key file has them now.</summary>
    public required Func<ArchiveKeys> Keys { get; init; }

    /// <summary>
    /// In production, from the operating system's random generator: the numbers are used for encryption.
    /// </summary>
    public required Func<ulong> Random { get; init; }

    /// <summary>Receives what an operator should hear of, with a sentence or the name of an object.</summary>
    public required Action<ArchiveEvent, string> OnEvent { get; init; }

    /// <summary>
    /// AR-8: tells all members that an object is about to be deleted. False if the store does not take even an empty
    ///   object.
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
                // Any error may mean that the store is full: not all stores have a known code for that.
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
}
