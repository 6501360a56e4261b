using System.Runtime.InteropServices;
using KvStore.Primitives;

namespace KvStore.Platform;

/// <summary>
/// Large bytes that pass from one owner to the next, in arrays of <see cref="LargeArrays.Pool"/>. A new large array for
/// each would soon cause a full collection. Bytes that nobody returns are simply collected. Any thread.
/// </summary>
public static class LentBytes
{
    /// <summary>
    /// Smaller arrays are cheap to collect. <see cref="ByteWriter"/> uses the pool from the same size on.
    /// </summary>
    private const int PooledBytesMin = 128 << 10;

    public static ReadOnlyMemory<byte> CopyOf(ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length < PooledBytesMin)
            return LargeArrays.CopyOf(bytes);
        var array = LargeArrays.Pool.Rent(bytes.Length);
        bytes.CopyTo(array);
        return array.AsMemory(0, bytes.Length);
    }

    /// <summary>An empty writer, whose written memory may be returned.</summary>
    public static ByteWriter WriterFor(int length)
    {
        var writer = new ByteWriter(0);
        writer.Reserve(length);
        return writer;
    }

    /// <summary>
    /// Gives up the whole array of which these bytes are a part. Only its last owner calls this, once.
    /// </summary>
    public static void Return(ReadOnlyMemory<byte> bytes)
    {
        if (MemoryMarshal.TryGetArray(bytes, out var part) && part.Array is { Length: >= PooledBytesMin })
            LargeArrays.Pool.Return(part.Array);
    }
}
