using System.Threading;

namespace KvStore.Node;

/// <summary>
/// The memory, in bytes, that applying one entry may need. Every member applies each entry, so the limits follow the
/// member with the least memory. They decide only what enters the log, never what an entry changes (ADR 0045). Any
/// thread.
/// </summary>
public sealed class EntryLimits
{
    private const long NoLimit = long.MaxValue / 4;

    /// <summary>The most bytes that one transaction may write beyond those of its request.</summary>
    public long TxnBytesMax
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = NoLimit;

    /// <summary>The most memory that the stored keys and the work of one deletion may take together.</summary>
    public long DeletionBytesMax
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    } = NoLimit;
}
