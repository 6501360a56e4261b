using System.Buffers;
using System.IO.Pipelines;
using KvStore.Grpc.Server;
using KvStore.Primitives;
using KvStore.Testing;
using Microsoft.AspNetCore.Connections;

namespace KvStore.Grpc.Tests;

public sealed class Http2FilterTests
{
    private static readonly ClientGuardOptions _guard = new(PingTimeMin: TimeSpan.FromSeconds(5));
    private static readonly byte[] _data = Http2Wire.Frame(Http2Frame.Data, 0, 1, [1, 2, 3]);
    private static readonly byte[] _callWithLateData = [.. Http2Wire.Call(1, "/a", []), .. _data];
    private static readonly byte[] _acknowledgement = Http2Wire.Frame(
        Http2Frame.Settings,
        Http2Frame.Acknowledged,
        0,
        []
    );

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task Frames_AroundADroppedOne_ArriveWholeHoweverTheyAreSplit()
    {
        byte[] written = [.. _data, .. _acknowledgement, .. _data, .. _acknowledgement];
        var credit = Http2Wire.Frame(Http2Frame.WindowUpdate, 0, 0, [0, 0, 0, 3]);
        for (var size = 1; size <= written.Length; size++)
        {
            var pipes = new FilteredPipes(_time);
            pipes.Send(_callWithLateData);
            Discard(pipes.Kestrel.Input);

            foreach (var piece in written.Chunk(size))
            {
                piece.CopyTo(pipes.Kestrel.Output.GetMemory(piece.Length));
                pipes.Kestrel.Output.Advance(piece.Length);
            }

            await pipes.Kestrel.Output.FlushAsync();
            pipes.TakeOutput().Should().Equal([.. _data, .. _data, .. _acknowledgement, .. credit]);
        }
    }

    [Fact]
    public async Task GoAway_DueWithinAHeaderBlock_FollowsIt()
    {
        var ping = Http2Wire.Frame(Http2Frame.Ping, 0, 0, new byte[8]);
        var first = Http2Wire.Frame(Http2Frame.Headers, 0, 1, [1]);
        var last = Http2Wire.Frame(Http2Frame.Continuation, Http2Frame.EndHeaders, 1, [2]);
        var pipes = new FilteredPipes(_time);
        pipes.Kestrel.Output.Write(first);

        pipes.Deliver([.. ping, .. ping, .. ping, .. ping]);
        await pipes.Kestrel.Output.WriteAsync((byte[])[.. last, .. _data]);
        await pipes.Kestrel.Output.WriteAsync(_data);

        var goAway = Http2Wire.Frame(Http2Frame.GoAway, 0, 0, [.. new byte[7], 0xb, .. "too_many_pings"u8]);
        pipes.TakeOutput().Should().Equal([.. first, .. last, .. goAway]);
    }

    [Fact]
    public async Task Call_ThatFillsTheBacklog_IsReadWhenAnotherHasBegun()
    {
        var first = Http2Wire.Headers(1, [1]);
        var second = Http2Wire.Headers(3, [2]);
        var pipes = new FilteredPipes(_time);
        pipes.Deliver([.. first, .. second]).Should().Equal([.. first, .. second[..FrameHead.Bytes]]);

        var reading = pipes.Kestrel.Input.ReadAsync().AsTask();
        reading.IsCompleted.Should().BeFalse();
        pipes.Guard.Backlog.OnBegun();

        (await reading.WaitAsync(Timeouts.Shorter)).Buffer.ToArray().Should().Equal(2);
    }

    [Fact]
    public async Task Injection_WithinAFrame_EndsTheConnectionAndIsReported()
    {
        var input = new Pipe();
        await using var connection = new AbortableConnection
        {
            Transport = new Duplex(input.Reader, new Pipe().Writer),
        };
        await input.Writer.WriteAsync((byte[])[.. Http2Wire.Preface, .. _callWithLateData]);

        var serving = Http2Filter.RunAsync(connection, new GrpcKestrelOptions(), static async filtered =>
        {
            Discard(filtered.Transport.Input);
            await filtered.Transport.Output.WriteAsync((byte[])[.. _acknowledgement, .. _data[..^1]]);
        });

        (await Assert.ThrowsAsync<InvariantBrokenException>(() => serving)).Message.Should().Contain("F-3");
        connection.IsAborted.Should().BeTrue();
    }

    [Fact]
    public async Task Memory_OfAConnectionThatEndsWithOpenCalls_IsGivenBack()
    {
        var memory = new ClientMemory(64 << 20, TimeProvider.System);
        await using var host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: new GrpcKestrelOptions { Guard = _guard, Memory = memory }
        );
        using (var client = await Http2Wire.ConnectAsync(host.Port))
        {
            await client.SendAsync([
                .. Http2Wire.Hello,
                .. Http2Wire.Call(1, TestMethods.Chat.Path, [1], isLast: false),
            ]);
            await client.UntilAsync(Http2Frame.Data);
            memory.HeldBytes.Should().BeGreaterThan(ConnectionMemory.CallBytes);
        }

        await Until.TrueAsync(() => memory.HeldBytes == 0);
    }

    /// <summary>
    /// One pipe loops the HTTP/2 filter's output back to its input. All frames fit into one buffer of that pipe.
    /// </summary>
    [Fact]
    public async Task Frames_ThatPass_StayInTheirBufferAndAllocateNothing()
    {
        // One byte for each frame is more than the runtime may allocate for itself meanwhile (see Allocations).
        const int Frames = 500_000;
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: 8 << 20));
        var guard = new ClientGuard(_guard, memory: null, _time);
        var filter = new Http2Filter(new Duplex(pipe.Reader, pipe.Writer), guard, Assert.Fail);
        pipe.Writer.Write(Http2Wire.Preface);
        var buffer = filter.Output.GetMemory();
        var before = GC.GetAllocatedBytesForCurrentThread();

        for (var i = 0; i < Frames; i++)
            await filter.Output.WriteAsync(_data);
        var read = await filter.Input.ReadAsync();
        var isSameBuffer = read.Buffer.FirstSpan.Overlaps(buffer.Span);
        filter.Input.AdvanceTo(read.Buffer.End);
        Discard(filter.Input);

        (GC.GetAllocatedBytesForCurrentThread() - before).Should().BeLessThan(Frames);
        isSameBuffer.Should().BeTrue();
    }

    private static void Discard(PipeReader input)
    {
        while (input.TryRead(out var read))
            input.AdvanceTo(read.Buffer.End);
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class AbortableConnection : DefaultConnectionContext
    {
        public bool IsAborted { get; private set; }

        public override void Abort(ConnectionAbortedException abortReason) => IsAborted = true;
    }
}
