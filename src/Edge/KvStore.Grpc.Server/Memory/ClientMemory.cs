using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Limits the memory of all connections of clients, with their calls and buffers (ADR 0045). When it is used up,
/// connections that hold more than the average get no new calls. An eighth above it, the connection that holds most is
/// closed. Any thread.
/// </summary>
public sealed class ClientMemory
{
    /// <summary>An idle HTTP/2 connection, measured. TLS doubles it, mostly inside OpenSSL.</summary>
    private const int ConnectionBytes = 32 << 10;

    /// <summary>Free blocks that are kept: 8 MiB, which two thousand small calls use at once.</summary>
    private const int FreeBlocksMax = 2048;

    private const long GrowthStepBytes = 512 << 10;

    private readonly Lock _lock = new();
    private readonly HashSet<ConnectionMemory> _connections = [];
    private readonly ConcurrentQueue<MemoryBlock> _free = new();
    private readonly Action<long>? _onClosed;
    private readonly LogThrottle _closings;
    private long _bytesMax;
    private long _heldBytes;
    private long _idleBytes;

    // What closed connections still held at the last look.
    private long _closingBytes;
    private int _freeBlocks;

    /// <param name="bytesMax">The first limit.</param>
    /// <param name="time">The clock for <paramref name="onClosed"/>.</param>
    /// <param name="onClosed">
    /// Called with the number of connections closed so far, at most as often as <see cref="LogThrottle"/> allows.
    /// </param>
    public ClientMemory(long bytesMax, TimeProvider time, Action<long>? onClosed = null)
    {
        _bytesMax = bytesMax;
        _closings = new LogThrottle(time);
        _onClosed = onClosed;
    }

    /// <summary>
    /// How often <see cref="ForgetSpareCalls"/> should be called: the web server keeps an unused stream for five
    /// seconds.
    /// </summary>
    public static TimeSpan SpareCallTime { get; } = TimeSpan.FromSeconds(6);

    /// <summary>
    /// Large requests and responses, which have budgets of their own. They take up to half of this memory, too.
    /// </summary>
    public Func<long> LargeBytes { get; init; } = static () => 0;

    /// <summary>Called each time that the connections have taken half a megabyte more.</summary>
    public Action OnGrown { get; init; } = static () => { };

    /// <summary>
    /// The limit that was set, less what <see cref="LargeBytes"/> take. They never take what connections were admitted
    /// with.
    /// </summary>
    public long BytesMax
    {
        get
        {
            var all = Volatile.Read(ref _bytesMax);
            return Math.Max(all - LargeBytes(), Math.Clamp(Volatile.Read(ref _idleBytes) / 2 * 3, all / 2, all));
        }
    }

    public long HeldBytes => Volatile.Read(ref _heldBytes);

    public void SetLimit(long bytes) => Volatile.Write(ref _bytesMax, bytes);

    /// <summary>
    /// Counts the connections of an endpoint. <paramref name="addProtocols"/> adds TLS or clear text to it.
    /// </summary>
    public void Count(ListenOptions listen, bool isTls, Action addProtocols)
    {
        listen.Use(next => connection => RunAsync(connection, isTls ? 2 * ConnectionBytes : ConnectionBytes, next));
        addProtocols();
        listen.Use(next =>
            connection =>
            {
                // HTTP/2 moves its input into blocks of the pool. HTTP/1.1 leaves it in the transport until a request
                // is complete.
                if (
                    connection.Features.Get<ITlsApplicationProtocolFeature>() is not { } chosen
                    || !chosen.ApplicationProtocol.Span.SequenceEqual("h2"u8)
                )
                    connection.Transport = new CountedInput(
                        connection.Transport,
                        connection.Features.Get<ConnectionMemory>()!
                    );
                return next(connection);
            }
        );
    }

    /// <summary>Stops counting the streams that were not used since the last call.</summary>
    public void ForgetSpareCalls()
    {
        ConnectionMemory[] connections;
        lock (_lock)
            connections = [.. _connections];
        foreach (var connection in connections)
            connection.ForgetSpareCalls();
    }

    /// <summary>
    /// Closes the connections that hold most, until they held <paramref name="bytes"/> together, or only small ones are
    /// left.
    /// </summary>
    /// <returns>False if none was closed.</returns>
    public bool Close(long bytes, long smallBytes)
    {
        long freed = 0;
        while (freed < bytes && CloseLargest(above: 0, smallBytes) is > 0 and var closed)
            freed += closed;
        return freed > 0;
    }

    /// <summary>What closed connections hold until they have ended.</summary>
    public long ClosingBytes()
    {
        lock (_lock)
            return _connections
                .Where(static connection => connection.IsClosed)
                .Sum(static connection => Math.Max(connection.Bytes, 0));
    }

    /// <summary>Leaves the free blocks to the garbage collector.</summary>
    public void Trim()
    {
        while (_free.TryDequeue(out _))
            Interlocked.Decrement(ref _freeBlocks);
    }

    internal bool IsTooMuch(long connectionBytes)
    {
        if (HeldBytes < BytesMax)
            return false;
        lock (_lock)
            return HeldBytes > BytesMax / 8 * 9 || connectionBytes * _connections.Count >= HeldBytes - ConnectionBytes;
    }

    internal void Add(long bytes)
    {
        var held = Interlocked.Add(ref _heldBytes, bytes);
        if (bytes <= 0)
            return;
        if (held - Volatile.Read(ref _closingBytes) > BytesMax / 8 * 9)
            CloseLargest(above: BytesMax, smallBytes: 0);
        if (held / GrowthStepBytes != (held - bytes) / GrowthStepBytes)
            OnGrown();
    }

    internal MemoryBlock TakeBlock()
    {
        if (!_free.TryDequeue(out var block))
            return new MemoryBlock(new byte[MemoryBlock.Bytes]);
        Interlocked.Decrement(ref _freeBlocks);
        return block;
    }

    internal void Return(MemoryBlock block)
    {
        if (Volatile.Read(ref _freeBlocks) >= Math.Min(FreeBlocksMax, BytesMax / 16 / MemoryBlock.Bytes))
            return;
        Interlocked.Increment(ref _freeBlocks);
        _free.Enqueue(block);
    }

    private async Task RunAsync(ConnectionContext connection, int bytes, ConnectionDelegate next)
    {
        using var memory = new ConnectionMemory(this, connection);
        if (!TryEnter(memory, bytes))
        {
            Close(memory);
            return;
        }

        try
        {
            memory.Add(bytes);
            connection.Features.Set(memory);
            connection.Features.Set<IMemoryPoolFeature>(memory);
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                _connections.Remove(memory);
                _idleBytes -= bytes;
                Volatile.Write(ref _closingBytes, 0);
            }
        }
    }

    /// <summary>A third of the memory stays for the calls of the connections that exist.</summary>
    private bool TryEnter(ConnectionMemory memory, int bytes)
    {
        lock (_lock)
        {
            if (_idleBytes + bytes > Volatile.Read(ref _bytesMax) / 3 * 2 || HeldBytes > BytesMax / 8 * 9)
                return false;
            _idleBytes += bytes;
            return _connections.Add(memory);
        }
    }

    /// <summary>
    /// On the thread that needs the memory, because a flood also delays the thread pool. Returns what it held.
    /// </summary>
    private long CloseLargest(long above, long smallBytes)
    {
        ConnectionMemory? largest;
        long bytes;
        lock (_lock)
        {
            long open = 0;
            largest = null;
            foreach (var connection in _connections.Where(static connection => !connection.IsClosed))
            {
                open += connection.Bytes;
                largest = largest is null || connection.Bytes > largest.Bytes ? connection : largest;
            }

            Volatile.Write(ref _closingBytes, HeldBytes - open);
            bytes = largest?.Bytes ?? 0;
            if (open <= above || bytes <= smallBytes)
                return 0;
            largest!.MarkClosed();
        }

        Close(largest);
        return bytes;
    }

    private void Close(ConnectionMemory memory)
    {
        memory.Abort();
        if (_closings.ShouldLog(out var closed))
            _onClosed?.Invoke(closed);
    }
}
