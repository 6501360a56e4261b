using KvStore.Platform;

namespace KvStore.Simulation;

/// <summary>Damage in the files of a simulated store. A checkpoint shares it, as hard links would.</summary>
/// <param name="Kind">What fails.</param>
/// <param name="Key">The key whose block is unreadable. The block stays so if the key is deleted.</param>
public sealed record SimulatedDamage(DamageKind Kind, byte[] Key)
{
    public const string Text = "simulated damage";

    /// <summary>True if only a value is lost, which a member does not need to start or to apply a put.</summary>
    public bool IsOfValue => Kind is DamageKind.Block or DamageKind.SlowSector && Key is [(byte)'R', ..];

    internal StorageException FailureIn(string directory) =>
        new(Kind == DamageKind.SlowSector ? StorageFailure.Io : StorageFailure.Corrupt, $"{directory}: {Text}");

    /// <summary>True if a read of the keys in [first, last] meets the block. An empty last key is no bound.</summary>
    internal bool IsWithin(ReadOnlySpan<byte> first, ReadOnlySpan<byte> last) =>
        Key.AsSpan().SequenceCompareTo(first) >= 0 && (last.IsEmpty || Key.AsSpan().SequenceCompareTo(last) <= 0);
}

public enum DamageKind
{
    /// <summary>One block cannot be read.</summary>
    Block = 0,

    /// <summary>A merge has met the block, so the store also refuses writes and flushes.</summary>
    FailedMerge,

    /// <summary>As <see cref="Block"/>, and the store does not open again.</summary>
    Manifest,

    /// <summary>
    /// As <see cref="Block"/>, but the disk reports an error, for which the scrub waits many seconds.
    /// </summary>
    SlowSector,
}
