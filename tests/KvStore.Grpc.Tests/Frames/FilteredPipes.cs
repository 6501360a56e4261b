using System.Buffers;
using System.IO.Pipelines;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Runs Http2Filter on an in-memory connection whose HTTP/2 preface is already sent. The test plays both the client and
/// Kestrel, and everything runs on the test's thread.
/// </summary>
internal sealed class FilteredPipes : IDuplexPipe
{
    private readonly Pipe _input = NewPipe(unreadBytesMax: 0);
    private readonly Pipe _output;

    /// <param name="time">The clock of the filter's ClientGuard.</param>
    /// <param name="unreadBytesMax">A flush blocks while the client has this many unread bytes. 0: never.</param>
    public FilteredPipes(TimeProvider time, int unreadBytesMax = 0)
    {
        _output = NewPipe(unreadBytesMax);
        Guard = new ClientGuard(new(PingTimeMin: TimeSpan.FromSeconds(5)) { CallsWaitingMax = 2 }, memory: null, time);
        Kestrel = new Http2Filter(this, Guard, BrokenInvariants.Add);
        Deliver(Http2Wire.Preface);
    }

    public ClientGuard Guard { get; }

    public IDuplexPipe Kestrel { get; }

    public List<string> BrokenInvariants { get; } = [];

    PipeReader IDuplexPipe.Input => _input.Reader;

    PipeWriter IDuplexPipe.Output => _output.Writer;

    public void Send(byte[] bytes) => Assert.True(_input.Writer.WriteAsync(bytes).AsTask().IsCompletedSuccessfully);

    public void EndInput() => _input.Writer.Complete();

    /// <summary>Sends the client's bytes, and returns what Kestrel gets with one read.</summary>
    public byte[] Deliver(byte[] bytes)
    {
        Send(bytes);
        return Take(Kestrel.Input);
    }

    /// <summary>Takes what has been flushed to the client.</summary>
    public byte[] TakeOutput() => Take(_output.Reader);

    private static byte[] Take(PipeReader reader)
    {
        if (!reader.TryRead(out var read))
            return [];
        var bytes = read.Buffer.ToArray();
        reader.AdvanceTo(read.Buffer.End);
        return bytes;
    }

    // The pipe's buffer segments are tiny, so that many frame headers straddle two segments.
    private static Pipe NewPipe(int unreadBytesMax) =>
        new(
            new PipeOptions(
                readerScheduler: PipeScheduler.Inline,
                writerScheduler: PipeScheduler.Inline,
                pauseWriterThreshold: unreadBytesMax,
                resumeWriterThreshold: unreadBytesMax / 2,
                minimumSegmentSize: 16,
                useSynchronizationContext: false
            )
        );
}
