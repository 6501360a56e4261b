using KvStore.Grpc.Server;
using KvStore.Primitives;
using KvStore.Testing;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Tests;

/// <summary>
/// A request body gives the same messages however its bytes are split, and no input causes a server fault.
/// </summary>
public sealed class RequestBodyTests
{
    private const int LengthMax = 1000;

    private readonly List<byte[]> _taken = [];
    private readonly List<Exception> _unhandled = [];
    private readonly GrpcMiddleware _middleware;

    public RequestBodyTests()
    {
        var table = new GrpcServiceTable();
        table.AddSum(_taken.Add);
        _middleware = new GrpcMiddleware(
            table,
            new GrpcMiddlewareOptions
            {
                ReceiveBytesMax = LengthMax,
                OnUnhandledException = (_, exception) => _unhandled.Add(exception),
            }
        );
    }

    [Fact]
    public async Task Messages_SplitAnywhere_AreWholeAndInOrder()
    {
        var prng = new Prng(20260101);
        for (var round = 0; round < 500; round++)
        {
            var messages = Enumerable
                .Range(0, prng.Below(6))
                .Select(_ =>
                {
                    var message = new byte[prng.Chance(1, 4) ? 0 : prng.Below(300)];
                    prng.Fill(message);
                    return message;
                })
                .ToList();
            _taken.Clear();
            (await StatusAsync([.. messages.SelectMany(message => RawCall.Frame(message))], prng)).Should().Be("0");
            _taken.Select(Convert.ToHexString).Should().Equal(messages.Select(Convert.ToHexString));
        }
    }

    [Fact]
    public async Task Garbage_IsRefusedWithoutAServerFault()
    {
        var prng = new Prng(7);
        var refused = new HashSet<string>();
        for (var round = 0; round < 5_000; round++)
        {
            var bytes = new byte[prng.Below(40)];
            prng.Fill(bytes);
            if (bytes.Length > 4 && prng.Chance(1, 2))
            {
                // Makes the length prefix small, because a random length would nearly always exceed the size limit.
                bytes[1] = 0;
                bytes[2] = 0;
                bytes[3] = 0;
            }
            refused.Add(await StatusAsync(bytes, prng));
        }

        refused.Should().BeEquivalentTo("0", "8", "13");
        _unhandled.Should().BeEmpty();
    }

    /// <summary>A write's handler does this after it has proposed the command, and must then await the reply.</summary>
    [Fact]
    public async Task MovingTheRequest_AfterTheServerHasResetTheStream_DoesNotThrow()
    {
        var moved = new TaskCompletionSource<Exception?>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await GrpcHost.StartAsync(table => table.Unary(TestMethods.Echo, (request, context) =>
            {
                var call = GrpcCall.Of(context);
                var copy = request.Bytes.ToArray();
                call.GiveUp().Invoke();
                moved.SetResult(Record.Exception(() => call.MoveRequestTo(copy)));
                return TestMethods.Answer();
            }));
        using var raw = new RawCall();

        await Awaiting(() => raw.SendAsync(host.Endpoint, TestMethods.Echo.Path, RawCall.Frame([1, 2, 3])))
            .Should()
            .ThrowAsync<HttpRequestException>();

        (await moved.Task.WaitAsync(Timeouts.Shortest)).Should().BeNull();
    }

    private async Task<string> StatusAsync(byte[] body, Prng prng)
    {
        var http = new DefaultHttpContext();
        http.Features.Set<IHttpRequestLifetimeFeature>(new HttpRequestLifetimeFeature());
        http.Request.Protocol = "HTTP/2";
        http.Request.Method = "POST";
        http.Request.ContentType = "application/grpc";
        http.Request.Path = TestMethods.Sum.Path;
        http.Request.Body = new Pieces(body, prng);
        await _middleware.InvokeAsync(http, _ => throw new InvalidOperationException("it is a method"));
        return http.Response.Headers.GrpcStatus.ToString();
    }

    /// <summary>A stream that returns a random number of bytes from each read.</summary>
    private sealed class Pieces(byte[] bytes, Prng prng) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            ValueTask.FromResult(
                Read(buffer.Span[..Math.Min(buffer.Length, 1 + prng.Below(prng.Chance(1, 2) ? 4 : 200))])
            );
    }
}
