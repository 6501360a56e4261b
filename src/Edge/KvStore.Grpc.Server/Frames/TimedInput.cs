using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Grpc.Server;

/// <summary>
/// Notes when the bytes of a connection arrived. An overloaded server reads its connections late
/// (<see cref="CallBacklog"/>), so a call may have waited for seconds when it begins. One reader at a time, as for any
/// pipe; any thread may read <see cref="ArrivedAt"/>.
/// </summary>
internal sealed class TimedInput(IDuplexPipe transport, TimeProvider time) : PipeReader, IDuplexPipe
{
    /// <summary>
    /// The most arrival times that are kept. Further bytes get a later time, so their wait is underestimated.
    /// </summary>
    private const int ArrivalsMax = 16;

    private readonly PipeReader _input = transport.Input;
    private readonly Queue<Arrival> _unread = new();
    private ReadOnlySequence<byte> _given;
    private long _arrivedAt = time.GetTimestamp();

    // Offsets in the connection's stream of bytes.
    private long _consumed;
    private long _examined;
    private long _noted;

    public PipeReader Input => this;

    public PipeWriter Output => transport.Output;

    /// <summary>The timestamp at which the bytes that are now being parsed were first seen.</summary>
    public long ArrivedAt => Volatile.Read(ref _arrivedAt);

    /// <summary>Call this before TLS is added, which buffers its input. Only ports for clients are timed.</summary>
    public static void Use(ListenOptions listen, GrpcKestrelOptions options)
    {
        if (options.ClientPingTimeMin is null)
            return;
        listen.Use(next =>
            connection =>
            {
                var timed = new TimedInput(connection.Transport, options.Time);
                connection.Transport = timed;
                connection.Features.Set(timed);
                return next(connection);
            }
        );
    }

    public override bool TryRead(out ReadResult result)
    {
        if (!_input.TryRead(out result))
            return false;
        Note(result);
        return true;
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        var read = _input.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? ValueTask.FromResult(Note(read.Result)) : NoteAsync(read);
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        if (!_given.IsEmpty)
        {
            _examined = _consumed + _given.Slice(0, examined).Length;
            _consumed += _given.Slice(0, consumed).Length;
        }

        _given = default;
        _input.AdvanceTo(consumed, examined);
    }

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    // Called for each read of a busy connection, so the state machine is pooled.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> NoteAsync(ValueTask<ReadResult> read) => Note(await read.ConfigureAwait(false));

    private ReadResult Note(in ReadResult read)
    {
        _given = read.Buffer;
        while (_unread.TryPeek(out var earlier) && earlier.End <= _examined)
            _unread.Dequeue();
        var end = _consumed + _given.Length;
        if (end > _noted && _unread.Count < ArrivalsMax)
        {
            _unread.Enqueue(new Arrival(end, time.GetTimestamp()));
            _noted = end;
        }

        if (_unread.TryPeek(out var oldest))
            Volatile.Write(ref _arrivedAt, oldest.At);
        return read;
    }

    /// <summary>
    /// The bytes before the offset <paramref name="End"/> were there at the timestamp <paramref name="At"/>.
    /// </summary>
    private readonly record struct Arrival(long End, long At);
}
