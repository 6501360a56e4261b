using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>
/// Writes the frames of one stream and returns their credit when the connection has accepted them. So the client's
/// flow-control window limits how much the lane sends.
/// </summary>
internal sealed class WatchWriter(
    IKvNode node,
    WatchStreamId stream,
    WatchQueue queue,
    GrpcCall call,
    IServerStreamWriter<EncodedAnswer> responses,
    ResponseHeaders headers,
    WatchLaneSender lane,
    ServiceMeasures measures,
    ApiOptions options
)
{
    /// <summary>
    /// A larger frame is flushed before the next one is written. Its pieces are not copied, and other streams of the
    /// connection can send in between (W9).
    /// </summary>
    private const int LargeFrameBytes = 16 * 1024;

    private static readonly WriteOptions _unflushed = new(WriteFlags.BufferHint);

    private readonly byte[] _header = new byte[ResponseHeaders.BytesMax + WatchFrame.IdBytesMax];
    private readonly EncodedAnswer _answer = new();

    // What the answer and the header's bytes stand for. The watchers of a stream often get the same content one after
    // the other, and usually the same revision.
    private WatchContent? _content;
    private int _headerBytes;
    private bool _followsAnswer;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        responses.WriteOptions = _unflushed;
        while (!cancellationToken.IsCancellationRequested)
        {
            await queue.WaitAsync().ConfigureAwait(false);
            if (node.Applied.IsSuspected(node.Status.Self))
                throw EtcdErrors.Corrupt.ToException();
            var sent = default(SentFrames);
            var started = options.Time.GetTimestamp();
            while (sent.Credit.Bytes < options.WatchFlushBytes && queue.TryRead(out var frame))
            {
                sent.Add(frame);
                var isUsual = frame.Content.EventsBytes is > 0 and < LargeFrameBytes && !_followsAnswer;
                await (isUsual ? WriteAsync(frame) : WriteApartAsync(frame, cancellationToken)).ConfigureAwait(false);
            }

            if (sent.Credit.Frames == 0)
                continue;
            sent.Measure(measures, options.Time.GetElapsedTime(started));
            await call.FlushAsync().ConfigureAwait(false);
            // The lane stops counting these events, so an idle stream must not keep them. The next header may also have
            // another term.
            _content = null;
            _answer.Body = default;
            _answer.Rest = default;
            if (!queue.TryKeepCredit(sent.Credit))
                await lane.PostAsync(WatchMessage.Credit(stream, sent.Credit), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Writes a frame that is not simply appended: an answer to a request, the frame after one, or a large one.
    /// </summary>
    private async Task WriteApartAsync(WatchFrame frame, CancellationToken cancellationToken)
    {
        // Some clients expect the answer to a request alone in its HTTP/2 frame (Erlang's eetcd).
        var isAnswer = frame.Content.Events.IsEmpty;
        if (isAnswer || _followsAnswer)
            await call.BeginFrameAsync(cancellationToken).ConfigureAwait(false);
        _followsAnswer = isAnswer;
        if (frame.Content.IsOverload)
            options.Refusals.Count(Overload.Watchers);
        await WriteAsync(frame).ConfigureAwait(false);
        if (frame.Content.EventsBytes >= LargeFrameBytes)
            await call.FlushAsync().ConfigureAwait(false);
    }

    private Task WriteAsync(in WatchFrame frame)
    {
        var content = frame.Content;
        if (!ReferenceEquals(content, _content))
        {
            if (content.HeaderRevision != _content?.HeaderRevision)
                _headerBytes = headers.Write(_header, content.HeaderRevision);
            _content = content;
            _answer.Body = content.Head;
            _answer.Rest = content.Events;
            _answer.RestBytes = content.EventsBytes;
        }

        _answer.Head = _header.AsMemory(0, _headerBytes + frame.WriteId(_header.AsSpan(_headerBytes)));
        return responses.WriteAsync(_answer);
    }
}

/// <summary>
/// The frames of one turn of a stream's writer. Their time is measured together, because reading the clock for each
/// frame costs as much as writing it.
/// </summary>
internal struct SentFrames
{
    private int _withEvents;
    private int _events;
    private int _progress;

    public WatchCredit Credit { get; private set; }

    public void Add(in WatchFrame frame)
    {
        var content = frame.Content;
        Credit = new WatchCredit(Credit.Frames + 1, Credit.Bytes + frame.Length);
        _events += content.Events.Length;
        if (content.IsProgress)
            _progress++;
        else if (!content.Events.IsEmpty)
            _withEvents++;
    }

    /// <summary>Records the time, divided equally among the frames.</summary>
    public readonly void Measure(ServiceMeasures measures, TimeSpan elapsed)
    {
        var each = elapsed / Credit.Frames;
        measures.SendEvents.Observe(each, _withEvents);
        measures.SendEachEvent.Observe(each * _withEvents / Math.Max(_events, 1), _withEvents);
        measures.SendProgress.Observe(each, _progress);
        measures.SendControl.Observe(each, Credit.Frames - _withEvents - _progress);
    }
}
