using System.Text;
using Google.Protobuf.WellKnownTypes;
using KvStore.Grpc.Client;

namespace KvStore.Grpc.Tests;

/// <summary>
/// Tests unary, client-streaming, server-streaming and duplex calls between our client and our server.
/// </summary>
public sealed class ShapeTests : IAsyncLifetime
{
    private GrpcHost _host = null!;
    private GrpcChannel _channel = null!;

    public async ValueTask InitializeAsync()
    {
        _host = await GrpcHost.StartAsync(TestMethods.AddAll);
        _channel = new GrpcChannel(_host.Endpoint);
    }

    public async ValueTask DisposeAsync()
    {
        _channel.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(4_091)]
    [InlineData(65_536)]
    [InlineData(2_000_000)]
    public async Task Unary_AnyLength_ComesBackUnchanged(int length)
    {
        var message = new byte[length];
        new KvStore.Primitives.Prng(7).Fill(message);
        var answer = await _channel.UnaryAsync(TestMethods.Echo.Path, message);
        message.AsSpan().SequenceEqual(answer.Span).Should().BeTrue();
        (await _channel.UnaryAsync(TestMethods.Echo.Path, message, read => message.AsSpan().SequenceEqual(read.Span)))
            .Should()
            .BeTrue();
    }

    /// <summary>An unparsable response is not a connection failure, so the call must not be retried.</summary>
    [Fact]
    public async Task Unary_MalformedAnswer_IsInternal()
    {
        var cut = new byte[] { 0x0a, 0x05 };
        var again = new CallOptions { Repeat = RepeatRule.IfUnavailable };
        var thrown = (
            await Awaiting(() =>
                    _channel.UnaryAsync(
                        TestMethods.Echo.Path,
                        cut,
                        read => BytesValue.Parser.ParseFrom(read.Span),
                        again
                    )
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Code.Should().Be(StatusCode.Internal);
        _host.Middleware.Table.Counters.Single(counters => counters.Method == TestMethods.Echo).Started.Should().Be(1);
    }

    [Fact]
    public async Task Unary_ManyAtOnce_EachGetsItsOwn()
    {
        var answers = await Task.WhenAll(
            Enumerable.Range(0, 500).Select(i => _channel.UnaryAsync(TestMethods.Echo.Path, BitConverter.GetBytes(i)))
        );
        answers.Select(answer => BitConverter.ToInt32(answer.Span)).Should().Equal(Enumerable.Range(0, 500));
        var counters = _host.Middleware.Table.Counters.Single(counters => counters.Method == TestMethods.Echo);
        (counters.Started, counters.Handled(StatusCode.OK), counters.MessagesReceived, counters.MessagesSent)
            .Should()
            .Be((500, 500, 500, 500));
        (_host.Middleware.BytesReceived, _host.Middleware.BytesSent, _host.Middleware.CallsInFlight)
            .Should()
            .Be((4500, 4500, 0));
    }

    [Fact]
    public async Task ServerStreaming_SendsAllInOrder()
    {
        using var call = _channel.OpenStream(TestMethods.Repeat.Path);
        await call.WriteAsync("hello"u8.ToArray());
        await call.CompleteAsync();
        var text = new StringBuilder();
        while (await call.MoveNextAsync())
            text.Append(Encoding.ASCII.GetString(call.Current.Span));
        text.ToString().Should().Be("hello");
        (await call.MoveNextAsync()).Should().BeFalse();
    }

    // The messages are flushed together, so they straddle the buffers of the server's pipe and of the client's reads.
    [Fact]
    public async Task ServerStreaming_ManyMessagesInOneFlush_ArriveWholeAndInOrder()
    {
        using var call = _channel.OpenStream(TestMethods.Lengths.Path);
        int[] lengths = [0, 1, 4_081, 4_096, 4_091, 3, 16_384, .. Enumerable.Range(0, 300), 70_000, 5];
        await call.WriteAsync(System.Runtime.InteropServices.MemoryMarshal.AsBytes(lengths.AsSpan()).ToArray());
        await call.CompleteAsync();
        foreach (var length in lengths)
        {
            (await call.MoveNextAsync()).Should().BeTrue();
            call.Current.ToArray().Should().Equal(TestMethods.OfLength(length));
        }

        (await call.MoveNextAsync()).Should().BeFalse();
        _host.Middleware.BytesSent.Should().Be(lengths.Sum(length => 5L + length));
    }

    // All three messages arrive together. The client must deliver the first two before it refuses the third.
    [Fact]
    public async Task ServerStreaming_ATooLargeMessageBehindOthers_EndsTheCallAfterThem()
    {
        using var channel = new GrpcChannel(_host.Endpoint, new GrpcChannelOptions { ReceiveBytesMax = 10 });
        using var call = channel.OpenStream(TestMethods.Lengths.Path);
        int[] lengths = [3, 10, 11];
        await call.WriteAsync(System.Runtime.InteropServices.MemoryMarshal.AsBytes(lengths.AsSpan()).ToArray());
        await call.CompleteAsync();
        (await call.MoveNextAsync()).Should().BeTrue();
        (await call.MoveNextAsync()).Should().BeTrue();
        call.Current.Length.Should().Be(10);
        var refused = (
            await Awaiting(async () => await call.MoveNextAsync()).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        refused.Code.Should().Be(StatusCode.ResourceExhausted);
        (await call.MoveNextAsync()).Should().BeFalse();
    }

    [Fact]
    public async Task ClientStreaming_AnswersAfterTheHalfClose()
    {
        using var call = _channel.OpenStream(TestMethods.Sum.Path);
        for (var i = 0; i < 100; i++)
            await call.WriteAsync(new byte[i]);
        await call.CompleteAsync();
        (await call.MoveNextAsync()).Should().BeTrue();
        BitConverter.ToInt32(call.Current.Span).Should().Be(4950);
        (await call.MoveNextAsync()).Should().BeFalse();
    }

    [Fact]
    public async Task Duplex_AnswersEachRequestAndGoesOnAfterTheHalfClose()
    {
        using var call = _channel.OpenStream(TestMethods.Chat.Path);
        for (var i = 0; i < 50; i++)
        {
            await call.WriteAsync(Encoding.ASCII.GetBytes($"m{i}"));
            (await call.MoveNextAsync()).Should().BeTrue();
            Encoding.ASCII.GetString(call.Current.Span).Should().Be($"m{i}");
        }

        await call.CompleteAsync();
        (await call.MoveNextAsync()).Should().BeTrue();
        Encoding.ASCII.GetString(call.Current.Span).Should().Be("bye");
        (await call.MoveNextAsync()).Should().BeFalse();
    }
}
