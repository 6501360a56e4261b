using System.Buffers;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Grpc.Server;

/// <summary>
/// Gives the clients' sockets their buffers from the bounded pool of <see cref="ClientMemory"/>. Kestrel's own pool
/// keeps every block that a burst has needed, pinned, and frees at most a twentieth of them in ten seconds. Any thread.
/// </summary>
internal sealed class SocketBlocks(ClientMemory all) : MemoryPool<byte>, IMemoryPoolFactory<byte>, IBlockLender
{
    public override int MaxBufferSize => MemoryBlock.Bytes;

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(minBufferSize, MemoryBlock.Bytes);
        var block = all.TakeBlock();
        block.LendBy(this);
        return block;
    }

    void IBlockLender.Return(MemoryBlock block) => all.Return(block);

    protected override void Dispose(bool disposing)
    {
        // The blocks belong to ClientMemory, which outlives the listeners.
    }
}
