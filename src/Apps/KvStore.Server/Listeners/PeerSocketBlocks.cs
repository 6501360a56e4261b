using System.Buffers;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Server;

/// <summary>
/// The buffers of the peers' sockets. Kestrel fills one block with each system call, and its own blocks have 4 KiB, so
/// those calls would take a third of the processor time of a member that receives a snapshot. Any thread.
/// </summary>
internal sealed class PeerSocketBlocks : MemoryPool<byte>, IMemoryPoolFactory<byte>
{
    private const int BlockBytes = 64 << 10;

    public override int MaxBufferSize => Shared.MaxBufferSize;

    /// <summary>Keeps the blocks small above the socket, where each of many HTTP/2 streams may hold some.</summary>
    public static void KeepFromStreams(ListenOptions listen) =>
        listen.Use(next =>
            connection =>
            {
                connection.Features.Set<IMemoryPoolFeature>(SmallBlocks.Instance);
                return next(connection);
            }
        );

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => this;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => Shared.Rent(Math.Max(minBufferSize, BlockBytes));

    protected override void Dispose(bool disposing)
    {
        // The blocks belong to .NET's shared pool.
    }

    private sealed class SmallBlocks : IMemoryPoolFeature
    {
        public static SmallBlocks Instance { get; } = new();

        public MemoryPool<byte> MemoryPool => Shared;
    }
}
