using System.Buffers;
using KvStore.Primitives;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// The memory that one connection holds, as part of <see cref="ClientMemory"/>. It is also the pool from which the web
/// server takes the buffers of the connection's streams, so it knows of every request that is not read and every
/// response that is not sent. Any thread.
/// </summary>
public sealed class ConnectionMemory : MemoryPool<byte>, IMemoryPoolFeature
{
    /// <summary>Headers up to this size are part of <see cref="CallBytes"/>.</summary>
    internal const int UsualHeaderBytes = 1024;

    /// <summary>The objects of a stream and its call, measured with watches.</summary>
    private const int CallBytes = 10 << 10;

    /// <summary>The web server keeps up to this many ended streams of a connection for later calls.</summary>
    private const int SpareCallsMax = 100;

    /// <summary>About what the kernel holds for a client that reads nothing, with a small budget.</summary>
    private const int FullSocketBytes = 64 << 10;

    /// <summary>A header is held as it arrived, and as UTF-16.</summary>
    private const int BytesPerHeaderByte = 3;

    /// <summary>So far below zero that no later change makes it positive.</summary>
    private const long NotCounted = long.MinValue / 2;

    private readonly ClientMemory _all;
    private readonly ConnectionContext _connection;
    private readonly Lock _lock = new();
    private long _bytes;
    private long _earlyHeaderBytes;
    private long _waitingBytes;
    private int _refusedCalls;
    private int _olderRefusedCalls;
    private volatile bool _isClosed;
    private int _earlyCalls;
    private int _spareCalls;
    private int _unusedCalls;
    private int _calls;
    private int _unsentCalls;
    private bool _outputWaits;

    // Streams whose calls have ended, but not their requests: those that count now, those that counted at the last
    // look, and all earlier ones.
    private int _lingering;
    private int _olderLingering;
    private int _forgottenLingering;

    internal ConnectionMemory(ClientMemory all, ConnectionContext connection) =>
        (_all, _connection) = (all, connection);

    public override int MaxBufferSize => 1 << 20;

    MemoryPool<byte> IMemoryPoolFeature.MemoryPool => this;

    internal long Bytes => Volatile.Read(ref _bytes);

    /// <summary>True if the memory of all connections is used up, and this one has at least its share.</summary>
    internal bool HasTooMuch => IsClosed || _all.IsTooMuch(Bytes);

    /// <summary>
    /// True if the connection was closed to free its memory. What it has received must not be read any more.
    /// </summary>
    internal bool IsClosed => _isClosed;

    internal bool IsAllUsedUp => _all.HeldBytes >= _all.BytesMax;

    /// <summary>Null if the request's connection is not counted, or if it is a call in memory.</summary>
    public static ConnectionMemory? Of(HttpContext http) => http.Features.Find<ConnectionMemory>();

    /// <summary>Counts more memory, or less. This may close the connection, or another one.</summary>
    public void Add(long bytes)
    {
        if (Interlocked.Add(ref _bytes, bytes) > NotCounted / 2)
            _all.Add(bytes);
    }

    /// <summary>
    /// For much memory at once, which other connections cannot free in time. False if it does not fit; nothing is
    /// counted then.
    /// </summary>
    internal bool TryAdd(long bytes)
    {
        if (_all.HeldBytes + bytes > _all.BytesMax)
            return false;
        Add(bytes);
        return true;
    }

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1)
    {
        var block =
            minBufferSize <= MemoryBlock.Bytes
                ? _all.TakeBlock()
                : new MemoryBlock(LargeArrays.Pool.Rent(minBufferSize));
        block.LendTo(this);
        Add(block.CountedBytes);
        return block;
    }

    internal void Return(MemoryBlock block)
    {
        Add(-block.CountedBytes);
        if (block.Array.Length == MemoryBlock.Bytes)
            _all.Return(block);
        else
            LargeArrays.Pool.Return(block.Array);
    }

    /// <summary>Counts a stream from its first frame on, because its call may have to wait for a thread.</summary>
    /// <param name="unendedStreams">
    /// The earlier streams that the client has not ended. The web server keeps each for five seconds after its call.
    /// </param>
    internal void OnOpened(int unendedStreams)
    {
        long bytes;
        lock (_lock)
        {
            _forgottenLingering = Math.Min(_forgottenLingering, unendedStreams);
            var counted = _calls + _earlyCalls + _unsentCalls + _refusedCalls + _olderRefusedCalls + _spareCalls;
            var lingering = Math.Max(unendedStreams - _forgottenLingering - counted, 0);
            bytes = ((long)(lingering - _lingering) * CallBytes) + TakeStream();
            _lingering = lingering;
            _olderLingering = Math.Min(_olderLingering, lingering);
            _earlyCalls++;
        }

        if (bytes != 0)
            Add(bytes);
    }

    /// <summary>
    /// If its client has not ended a refused stream, the web server keeps it for five seconds. So a client that goes on
    /// opening streams soon loses its connection.
    /// </summary>
    internal void OnRefused()
    {
        lock (_lock)
            _refusedCalls++;
        Add(CallBytes);
    }

    /// <summary>Counts large headers that have arrived, until their call begins.</summary>
    internal void OnHeaders(int bytes)
    {
        lock (_lock)
            _earlyHeaderBytes += bytes;
        Add(BytesPerHeaderByte * bytes);
    }

    /// <summary>Pass the same number to <see cref="EndCall"/>.</summary>
    internal void BeginCall(int headerBytes)
    {
        long bytes;
        lock (_lock)
        {
            var early = Math.Min(_earlyHeaderBytes, headerBytes);
            _earlyHeaderBytes -= early;
            bytes = (BytesPerHeaderByte * (Large(headerBytes) - early)) + (_earlyCalls > 0 ? 0 : TakeStream());
            _earlyCalls = Math.Max(_earlyCalls - 1, 0);
            _calls++;
        }

        if (bytes != 0)
            Add(bytes);
    }

    internal void EndCall(IHeaderDictionary headers, int headerBytes)
    {
        // A spare stream would keep them.
        if (headerBytes > UsualHeaderBytes)
            headers.Clear();
        long bytes = BytesPerHeaderByte * Large(headerBytes);
        lock (_lock)
        {
            _calls--;
            if (_outputWaits)
                _unsentCalls++;
            else
                bytes += ReturnStreams(1);
        }

        if (bytes != 0)
            Add(-bytes);
    }

    /// <summary>
    /// While the socket takes nothing, the streams of ended calls stay, even if their responses have only headers.
    /// </summary>
    internal void OnOutput(bool waits)
    {
        long bytes;
        lock (_lock)
        {
            bytes = ReturnStreams(_unsentCalls);
            _unsentCalls = 0;
            _outputWaits = waits;
        }
        Add((waits ? FullSocketBytes : -FullSocketBytes) - bytes);
    }

    /// <summary>
    /// Also forgets half of the streams whose calls have not begun: they may have been refused by the web server.
    /// </summary>
    internal void ForgetSpareCalls()
    {
        long bytes;
        lock (_lock)
        {
            var calls = _unusedCalls + _olderRefusedCalls + _olderLingering + _earlyCalls - (_earlyCalls / 2);
            _forgottenLingering += _olderLingering;
            _lingering -= _olderLingering;
            _olderLingering = _lingering;
            _olderRefusedCalls = _refusedCalls;
            _refusedCalls = 0;
            bytes = ((long)calls * CallBytes) + (BytesPerHeaderByte * (_earlyHeaderBytes - (_earlyHeaderBytes / 2)));
            _earlyCalls /= 2;
            _earlyHeaderBytes /= 2;
            _spareCalls -= _unusedCalls;
            _unusedCalls = _spareCalls;
        }

        Add(-bytes);
    }

    /// <summary>
    /// Counts the part of the connection's flow-control window that waiting requests may fill. Returns the sum.
    /// </summary>
    internal long AddWaiting(long bytes) => Interlocked.Add(ref _waitingBytes, bytes);

    /// <summary>Its memory counts until the connection has ended, which takes a while on a busy member.</summary>
    internal void MarkClosed() => _isClosed = true;

    private void StopCounting()
    {
        if (Interlocked.Exchange(ref _bytes, NotCounted) is > NotCounted / 2 and var bytes)
            _all.Add(-Math.Max(bytes, 0));
    }

    internal void Abort() => _connection.Abort(new ConnectionAbortedException("not enough memory for this connection"));

    protected override void Dispose(bool disposing) => StopCounting();

    /// <summary>The further memory for one more stream. Under the lock.</summary>
    private int TakeStream()
    {
        if (_spareCalls == 0)
            return CallBytes;
        _spareCalls--;
        _unusedCalls = Math.Min(_unusedCalls, _spareCalls);
        return 0;
    }

    /// <summary>The memory that is freed by the end of these streams. Under the lock.</summary>
    private long ReturnStreams(int count)
    {
        var kept = Math.Min(count, SpareCallsMax - _spareCalls);
        _spareCalls += kept;
        return (long)(count - kept) * CallBytes;
    }

    private static int Large(int headerBytes) => headerBytes > UsualHeaderBytes ? headerBytes : 0;
}
