using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// The header before the results of a change, in the ring and in the queue's files: 72 bytes, in the order of these
/// fields and in this machine's byte order. A release that changes them must use another directory.
/// </summary>
/// <param name="Previous">The previous change, whether it is in the queue or not.</param>
/// <param name="Point">The change itself.</param>
/// <param name="Micros">When the leader put it into the log.</param>
/// <param name="ResultBytes">The length of its results.</param>
/// <param name="Flags">Its special cases.</param>
/// <param name="ResultSum">The CRC-32C of the results. Only in a file.</param>
/// <param name="Sum">The CRC-32C of the fields before it. Only in a file.</param>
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
    /// Only in the ring: no results follow this header, because they are in the file of a <see cref="LargeChange"/>.
    /// </summary>
    HasOwnFile = 2,
}
