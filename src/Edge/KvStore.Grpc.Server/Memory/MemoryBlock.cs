using System.Buffers;

namespace KvStore.Grpc.Server;

/// <summary>A pooled buffer of an HTTP/2 stream or a socket.</summary>
internal sealed class MemoryBlock(byte[] array) : IMemoryOwner<byte>
{
    /// <summary>The size that the web server asks for.</summary>
    public const int Bytes = 4096;

    private IBlockLender? _lender;

    public byte[] Array => array;

    public Memory<byte> Memory => array;

    /// <summary>
    /// The memory charged for this block: the array's size plus an allowance for its HTTP/2 stream, which lives until
    /// the client has read the response.
    /// </summary>
    public int CountedBytes => array.Length + (Bytes / 2);

    public void LendBy(IBlockLender lender) => _lender = lender;

    public void Dispose() => Interlocked.Exchange(ref _lender, null)?.Return(this);
}

/// <summary>Takes a block back when its user disposes it.</summary>
internal interface IBlockLender
{
    void Return(MemoryBlock block);
}
