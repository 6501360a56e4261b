using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Tracks answers whose messages must not share an HTTP/2 DATA frame with the next message. One writer reports the
/// frames of the connection; any thread can follow an answer.
/// </summary>
internal sealed class FramedAnswers
{
    // Null until the first answer is followed, because most connections have only calls with a single answer.
    private ConcurrentDictionary<int, FramedAnswer>? _followed;

    /// <summary>
    /// Starts to follow an answer. Call it before the first byte of the body, and <see cref="Leave"/> at the end. Null
    /// if the frames of this connection are not visible.
    /// </summary>
    public static FramedAnswer? Follow(HttpContext http)
    {
        if (
            http.Features.Get<FramedAnswers>() is not { } answers
            || http.Features.Get<IHttp2StreamIdFeature>() is not { StreamId: var stream }
        )
            return null;
        var followed = Volatile.Read(ref answers._followed)
            ?? Interlocked.CompareExchange(ref answers._followed, new(), null)
            ?? answers._followed;
        return followed.GetOrAdd(stream, static _ => new FramedAnswer());
    }

    public static void Leave(HttpContext http) =>
        http
            .Features.Get<FramedAnswers>()
            ?._followed?.TryRemove(http.Features.Get<IHttp2StreamIdFeature>()!.StreamId, out _);

    public void OnWritten(in FrameHead frame)
    {
        if (
            frame.Type == FrameHead.Data
            && Volatile.Read(ref _followed) is { } followed
            && followed.TryGetValue(frame.Stream, out var answer)
        )
            answer.Add(frame.PayloadBytes);
    }
}

/// <summary>Counts the bytes of one answer that are in frames. One thread adds, one waits.</summary>
internal sealed class FramedAnswer
{
    private readonly Lock _lock = new();
    private long _bytes;
    private long _wanted;
    private TaskCompletionSource? _waiting;

    public void Add(int bytes)
    {
        lock (_lock)
        {
            _bytes += bytes;
            if (_waiting is null || _bytes < _wanted)
                return;
            _waiting.SetResult();
            _waiting = null;
        }
    }

    /// <summary>
    /// Completes when this many bytes of the body are in frames. Bytes written afterwards go into new frames.
    /// </summary>
    public Task UntilAsync(long bytes, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_bytes >= bytes)
                return Task.CompletedTask;
            _wanted = bytes;
            _waiting = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _waiting.Task.WaitAsync(cancellationToken);
        }
    }
}
