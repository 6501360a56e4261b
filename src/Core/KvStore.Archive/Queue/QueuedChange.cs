using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// The 72-byte header that precedes a change's results (its encoded store writes) in the ring buffer and in the queue's
/// files, in this machine's memory layout. A release that changes the layout must use another queue directory.
/// </summary>
/// <remarks>
/// Previous is the preceding change, queued or not. Micros is when the leader logged the change. Only files have the
/// CRC-32C of the results (ResultSum) and of the header (Sum).
/// </remarks>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct QueuedChange(
    ChangePoint Previous,
    ChangePoint Point,
    long Micros,
    int ResultBytes,
    ChangeTraits Flags,
    uint ResultSum = 0,
    uint Sum = 0
)
{
    public const int HeadBytes = 72;

    public long Bytes => HeadBytes + (long)ResultBytes;

    public bool IsIntact => ResultBytes >= 0 && Sum == SumOfFields();

    public static QueuedChange Read(ReadOnlySpan<byte> head) => MemoryMarshal.Read<QueuedChange>(head);

    public void Write(Span<byte> head) => MemoryMarshal.Write(head, in this);

    public QueuedChange WithSums(uint resultSum) =>
        this with
        {
            ResultSum = resultSum,
            Sum = (this with { ResultSum = resultSum }).SumOfFields(),
        };

    private uint SumOfFields()
    {
        Span<byte> head = stackalloc byte[HeadBytes];
        Write(head);
        return Crc32C.Of(head[..^sizeof(uint)]);
    }
}

[Flags]
internal enum ChangeTraits
{
    None = 0,

    /// <summary>
    /// The leader gave the change no timestamp. It has the time at which this member applied it, which may be much
    /// later.
    /// </summary>
    IsDatedLate = 1,

    /// <summary>
    /// The change's results (its encoded store writes) do not follow this header, but are in the file of a
    /// <see cref="LargeChange"/>. Set only in the ring buffer.
    /// </summary>
    HasOwnFile = 2,
}
