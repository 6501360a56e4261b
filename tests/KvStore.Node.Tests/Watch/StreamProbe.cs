using Google.Protobuf;
using KvStore.Protocol.Etcd;

namespace KvStore.Node.Tests;

/// <summary>
/// A test's client for one watch stream. It decodes frames only when the test reads them, and then returns their
/// flow-control credit.
/// </summary>
internal sealed class StreamProbe(WatchFixture fixture, WatchStreamId id) : IWatchStreamSink
{
    private readonly Queue<WatchFrame> _frames = new();
    private KeptCredit _credit;

    public WatchStreamId Id => id;

    public int Waiting => _frames.Count;

    public long WaitingBytes => _frames.Sum(frame => frame.Length);

    public bool IsGone { get; set; }

    public int Flushes { get; private set; }

    public int Unflushed { get; private set; }

    public int CreditMessages { get; private set; }

    public bool TryWrite(in WatchFrame frame)
    {
        if (IsGone)
            return false;
        _frames.Enqueue(frame);
        Unflushed++;
        return true;
    }

    public WatchCredit AskForCredit() => _credit.Ask();

    public bool IsComplete { get; private set; }

    public void Complete() => IsComplete = true;

    public bool IsGivenUp { get; private set; }

    public void GiveUp() => IsGivenUp = true;

    public void Fail(Protocol.EtcdError failure) => throw new InvalidOperationException(failure.Text);

    public void Flush()
    {
        Flushes++;
        Unflushed = 0;
    }

    /// <summary>Reads the next response; null when no response is waiting.</summary>
    public WatchResponse? TryRead()
    {
        if (!_frames.TryDequeue(out var frame))
            return null;
        var credit = new WatchCredit(1, frame.Length);
        if (!_credit.TryKeep(credit))
        {
            CreditMessages++;
            fixture.Post(WatchMessage.Credit(id, credit));
        }

        return Decode(frame);
    }

    public WatchResponse Read() => TryRead() ?? throw new InvalidOperationException("no response is waiting");

    /// <summary>Reads responses until no more arrive.</summary>
    public List<WatchResponse> ReadAll()
    {
        var responses = new List<WatchResponse>();
        while (TryRead() is { } response)
        {
            responses.Add(response);
            fixture.Run();
        }

        return responses;
    }

    public long Create(
        string key,
        string rangeEnd = "",
        long start = 0,
        long watchId = 0,
        WatchFilters filters = WatchFilters.None,
        bool previous = false,
        bool progress = false,
        bool fragment = false
    )
    {
        Request(key, rangeEnd, start, watchId, filters, previous, progress, fragment);
        fixture.Run();
        var created = Read();
        Assert.True(created.Created);
        Assert.False(created.Canceled, created.CancelReason);
        Assert.Empty(created.Events);
        return created.WatchId;
    }

    public void Request(
        string key,
        string rangeEnd = "",
        long start = 0,
        long watchId = 0,
        WatchFilters filters = WatchFilters.None,
        bool previous = false,
        bool progress = false,
        bool fragment = false
    ) =>
        fixture.Post(
            WatchMessage.CreateWatcher(
                id,
                new WatcherRequest(
                    System.Text.Encoding.UTF8.GetBytes(key),
                    System.Text.Encoding.UTF8.GetBytes(rangeEnd),
                    new(start),
                    watchId,
                    filters,
                    previous,
                    progress,
                    fragment
                )
            )
        );

    public void Cancel(long watchId) => fixture.Send(WatchMessage.CancelWatcher(id, watchId));

    public void RequestProgress() => fixture.Send(WatchMessage.RequestProgress(id));

    public void Close() => fixture.Send(WatchMessage.CloseStream(id));

    private static WatchResponse Decode(in WatchFrame frame)
    {
        var stream = new MemoryStream();
        Span<byte> id = stackalloc byte[WatchFrame.IdBytesMax];
        stream.Write(id[..frame.WriteId(id)]);
        stream.Write(frame.Content.Head.Span);
        var head = stream.Length;
        foreach (var piece in frame.Content.Events.Span)
            stream.Write(piece.Span);
        Assert.Equal(frame.Content.EventsBytes, stream.Length - head);
        var body = stream.ToArray();
        var response = WatchResponse.Parser.ParseFrom(body);
        // The bytes must be in protobuf's canonical form, as etcd would write them.
        Assert.Equal(response.ToByteArray(), body);
        response.Header = new ResponseHeader { Revision = frame.Content.HeaderRevision.Value };
        return response;
    }
}
