using System.Buffers;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

public sealed class UploadPingsTests
{
    private static readonly byte[] _ping = [0, 0, 8, 6, .. new byte[13]];
    private static readonly byte[] _answer = Http2Wire.Frame(Http2Frame.Data, 0, 1, [1]);

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(4096, 500, true)]
    [InlineData(4095, 500, false)]
    [InlineData(4096, 499, false)]
    public async Task Ping_IsSentOnce_AfterManyBytesAndSomeSilence(int bytes, int millis, bool isSent)
    {
        var pipes = new FilteredPipes(_time);
        await pipes.Kestrel.Output.WriteAsync(_answer);
        _time.Advance(TimeSpan.FromMilliseconds(millis));

        pipes.Deliver(Upload(bytes - 100));
        pipes.Deliver(Upload(100));
        if (isSent)
            pipes.Deliver(Upload(10_000));

        pipes.TakeOutput().Should().Equal(isSent ? [.. _answer, .. _ping] : _answer);
    }

    [Fact]
    public async Task Ping_IsNotSent_BetweenAWriteAndItsFlush()
    {
        var pipes = new FilteredPipes(_time);
        await pipes.Kestrel.Output.FlushAsync();
        _time.Advance(TimeSpan.FromSeconds(1));
        pipes.Kestrel.Output.Write(_answer);

        pipes.Deliver(Upload(10_000));

        await pipes.Kestrel.Output.WriteAsync(_answer);
        pipes.TakeOutput().Should().Equal([.. _answer, .. _answer]);
    }

    [Fact]
    public async Task Write_WhileAPingWaitsForTheClient_FollowsIt()
    {
        var pipes = new FilteredPipes(_time, unreadBytesMax: _ping.Length - 1);
        await pipes.Kestrel.Output.FlushAsync();
        _time.Advance(TimeSpan.FromSeconds(1));
        pipes.Deliver(Upload(10_000));

        var writing = pipes.Kestrel.Output.WriteAsync(_answer);

        pipes.TakeOutput().Should().Equal(_ping);
        await writing;
        pipes.TakeOutput().Should().Equal(_answer);
    }

    /// <summary>
    /// The server's clock advances a second at each reading, so the server pings as often as it can while it writes
    /// responses.
    /// </summary>
    [Fact]
    public async Task Pings_AmongAnswers_DamageNoFrame()
    {
        _time.AutoAdvanceAmount = TimeSpan.FromSeconds(1);
        await using var host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: new GrpcKestrelOptions
            {
                Guard = new(PingTimeMin: TimeSpan.Zero),
                Time = _time,
                HandshakeTimeout = TimeSpan.FromDays(1),
            }
        );
        using var channel = new GrpcChannel(host.Endpoint);
        await Task.WhenAll(
                Enumerable
                    .Range(0, 4)
                    .Select(async caller =>
                    {
                        var request = TestMethods.OfLength(100_000 + caller);
                        for (var i = 0; i < 25; i++)
                        {
                            var answer = await channel.UnaryAsync(TestMethods.Echo.Path, request);
                            answer.Span.SequenceEqual(request).Should().BeTrue();
                        }
                    })
            )
            .WaitAsync(TimeSpan.FromSeconds(60));
    }

    /// <summary>Returns a DATA frame of this size, including the frame header.</summary>
    private static byte[] Upload(int bytes) =>
        Http2Wire.Frame(Http2Frame.Data, 0, 1, new byte[bytes - FrameHead.Bytes]);
}
