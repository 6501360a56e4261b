using System.Threading;

namespace KvStore.Node;

/// <summary>
/// How much memory the application of one entry may need, in bytes. Every member applies it, so the limits follow the
/// member with the least memory. They decide only what enters the log, never what an entry changes (ADR 0045). Any
/// thread.
/// </summary>
public sealed class EntryLimits
{
    private const long NoLimit = long.MaxValue / 4;

    /// <summary>What one transaction may write beyond the bytes of its request.</summary>
    public long TxnBytesMax
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = NoLimit;

    /// <summary>The keys, together with what one deletion needs.</summary>
    public long DeletionBytesMax
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = NoLimit;
}
