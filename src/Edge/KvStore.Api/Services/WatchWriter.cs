using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Api;

/// <summary>
/// Writes the frames of one stream and returns their credit to the lane when the connection has accepted them. So the client's flow-control
/// window limits how much the lane sends.
/// </summary>
internal sealed class WatchWriter(
    WatchStreamId stream, WatchQueue queue, GrpcCall call, IServerStreamWriter<EncodedAnswer> responses, ResponseHeaders headers, WatchLaneSender lane, ServiceMeasures measures, ApiOptions options)
{
    /// <summary>
    /// A larger frame is flushed before the next one is written. Its pieces are not copied, and other streams of the connection can send in
    /// between (W9).
    /// </summary>
    private const int LargeFrameBytes = 16 * 1024;

    private static readonly WriteOptions _unflushed = new(WriteFlags.BufferHint);

    private readonly byte[] _header = new byte[ResponseHeaders.BytesMax + WatchFrame.IdBytesMax];
    private readonly EncodedAnswer _answer = new();

    // What the header's bytes stand for. The watchers of a stream usually get the same revision one after the other.
    private (Revision Revision, int Length)? _encoded;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        responses.WriteOptions = _unflushed;
        var followsAnswer = false;
        while (!cancellationToken.IsCancellationRequested)
        {
            await queue.WaitAsync().ConfigureAwait(false);
            // The term may have changed.
            _encoded = null;
            var (sent, bytes) = (default(SentFrames), 0L);
            var started = options.Time.GetTimestamp();
            while (bytes < options.WatchFlushBytes && queue.TryRead(out var frame))
            {
                // Some clients expect the answer to a request alone in its HTTP/2 frame (Erlang's eetcd).
                var isAnswer = frame.Events.IsEmpty;
                if (isAnswer || followsAnswer)
                    await call.BeginFrameAsync(cancellationToken).ConfigureAwait(false);
                followsAnswer = isAnswer;
                await WriteAsync(frame).ConfigureAwait(false);
                if (frame.EventsBytes >= LargeFrameBytes)
                    await call.FlushAsync().ConfigureAwait(false);
                sent.Add(frame);
                bytes += frame.Length;
            }

            if (sent.Count == 0)
                continue;
            sent.Measure(measures, options.Time.GetElapsedTime(started));
            await call.FlushAsync().ConfigureAwait(false);
            await lane.PostAsync(WatchMessage.Credit(stream, sent.Count, bytes), cancellationToken).ConfigureAwait(false);
        }
    }

    private Task WriteAsync(in WatchFrame frame)
    {
        if (_encoded?.Revision != frame.HeaderRevision)
            _encoded = (frame.HeaderRevision, headers.Write(_header, frame.HeaderRevision));
        var length = _encoded.Value.Length;
        _answer.Head = _header.AsMemory(0, length + frame.WriteId(_header.AsSpan(length)));
        _answer.Body = frame.Head;
        (_answer.Rest, _answer.RestBytes) = (frame.Events, frame.EventsBytes);
        return responses.WriteAsync(_answer);
    }
}

/// <summary>
/// The frames of one turn of a stream's writer. Their time is measured together, because reading the clock for each frame costs as much as
/// writing it.
/// </summary>
internal struct SentFrames
{
    private int _withEvents;
    private int _events;
    private int _progress;

    public int Count { get; private set; }

    public void Add(in WatchFrame frame)
    {
        Count++;
        _events += frame.Events.Length;
        if (frame.IsProgress)
            _progress++;
        else if (!frame.Events.IsEmpty)
            _withEvents++;
    }

    /// <summary>Records the time, divided equally among the frames.</summary>
    public readonly void Measure(ServiceMeasures measures, TimeSpan turn)
    {
        var each = turn / Count;
        measures.SendEvents.Observe(each, _withEvents);
        measures.SendEachEvent.Observe(each * _withEvents / Math.Max(_events, 1), _withEvents);
        measures.SendProgress.Observe(each, _progress);
        measures.SendControl.Observe(each, Count - _withEvents - _progress);
    }
}
