using System.Collections.Concurrent;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Tracks answers whose messages must not share an HTTP/2 DATA frame with the next message. One writer reports the
/// frames of the connection; any thread can start tracking an answer.
/// </summary>
internal sealed class FramedAnswers
{
    // The tracked answers, by HTTP/2 stream ID. Null until Follow is first called, because most connections carry only
    // calls with a single response message.
    private ConcurrentDictionary<int, FramedAnswer>? _followed;

    /// <summary>
    /// Starts counting an answer's bytes in DATA frames. Call it before the first byte of the body, and
    /// <see cref="Leave"/> at the end. Null if this connection's frames are not tracked.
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
