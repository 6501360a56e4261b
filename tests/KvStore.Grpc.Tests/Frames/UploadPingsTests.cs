using System.Buffers;
using System.IO.Pipelines;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

public sealed class UploadPingsTests
{
    private static readonly byte[] _ping = [0, 0, 8, 6, .. new byte[13]];

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(4096, 500, true)]
    [InlineData(4095, 500, false)]
    [InlineData(4096, 499, false)]
    public async Task Ping_IsSentOnce_AfterManyBytesAndSomeSilence(int bytes, int millis, bool isSent)
    {
        var pipe = new Pipe();
        var output = new UploadPings(pipe.Writer, _time);
        await output.WriteAsync(new byte[] { 1 });
        _time.Advance(TimeSpan.FromMilliseconds(millis));

        output.OnReceived(bytes - 1);
        output.OnReceived(1);
        output.OnReceived(0);

        (await TakeAsync(pipe)).Should().Equal(isSent ? [1, .. _ping] : [1]);
    }

    [Fact]
    public async Task Ping_IsNotSent_BetweenAWriteAndItsFlush()
    {
        var pipe = new Pipe();
        var output = new UploadPings(pipe.Writer, _time);
        await output.FlushAsync();
        _time.Advance(TimeSpan.FromSeconds(1));
        output.Write<byte>([1]);

        output.OnReceived(10_000);

        await output.WriteAsync(new byte[] { 2 });
        (await TakeAsync(pipe)).Should().Equal(1, 2);
    }

    [Fact]
    public async Task Write_WhileAPingWaitsForTheClient_FollowsIt()
    {
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 10, resumeWriterThreshold: 5));
        var output = new UploadPings(pipe.Writer, _time);
        await output.FlushAsync();
        _time.Advance(TimeSpan.FromSeconds(1));
        output.OnReceived(10_000);

        var writing = output.WriteAsync(new byte[] { 1 });

        (await TakeAsync(pipe)).Should().Equal(_ping);
        await writing;
        (await TakeAsync(pipe)).Should().Equal(1);
    }

    /// <summary>Method: the server's clock races, so it pings at every chance, while it also writes answers.</summary>
    [Fact]
    public async Task Pings_AmongAnswers_DamageNoFrame()
    {
        _time.AutoAdvanceAmount = TimeSpan.FromSeconds(1);
        await using var host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            kestrel: new GrpcKestrelOptions
            {
                ClientPingTimeMin = TimeSpan.Zero,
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

    private static async Task<byte[]> TakeAsync(Pipe pipe)
    {
        var read = await pipe.Reader.ReadAsync();
        var bytes = read.Buffer.ToArray();
        pipe.Reader.AdvanceTo(read.Buffer.End);
        return bytes;
    }
}
