using System.Security.Cryptography.X509Certificates;
using System.Text;
using Grpc.Core;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Tests;

/// <summary>An in-memory call behaves like a network call, except for its origin.</summary>
public sealed class LocalChannelTests
{
    private const int LargeBytes = 1_000_000;

    [Fact]
    public async Task Unary_OfAnySize_IsAnswered()
    {
        var middleware = NewMiddleware(TestMethods.AddAll);
        foreach (var size in new[] { 0, 1, 40_000, LargeBytes })
        {
            var request = new byte[size];
            Random.Shared.NextBytes(request);
            await using var channel = Open(middleware);
            (await AskAsync(channel, TestMethods.Echo, request)).Should().Equal(request);
        }

        middleware.CallsInFlight.Should().Be(0);
        middleware
            .Table.Counters.Single(counters => counters.Method == TestMethods.Echo)
            .Handled(StatusCode.OK)
            .Should()
            .Be(4);
    }

    [Fact]
    public async Task Unary_Refused_HasTheStatus()
    {
        await using var channel = Open(
            NewMiddleware(table =>
                table.Unary(TestMethods.Fail, (_, context) => context.Refuse(StatusCode.NotFound, "nicht da: ä%"))
            )
        );
        (await RefusalAsync(channel, TestMethods.Fail, new byte[LargeBytes]))
            .Should()
            .Be(new GrpcStatus(StatusCode.NotFound, "nicht da: ä%"));
    }

    [Fact]
    public async Task Unary_NotAdmitted_NeverReadsItsRequest()
    {
        await using var channel = Open(
            NewMiddleware(
                TestMethods.AddAll,
                new GrpcMiddlewareOptions { Admit = _ => new GrpcStatus(StatusCode.Unavailable, "closed") }
            )
        );
        (await RefusalAsync(channel, TestMethods.Echo, new byte[LargeBytes]))
            .Should()
            .Be(new GrpcStatus(StatusCode.Unavailable, "closed"));
    }

    [Fact]
    public async Task Unary_TooLarge_IsRefusedAsOverAConnection()
    {
        await using var channel = Open(
            NewMiddleware(TestMethods.AddAll, new GrpcMiddlewareOptions { ReceiveBytesMax = 100 })
        );
        (await RefusalAsync(channel, TestMethods.Echo, new byte[101])).Should().Be(GrpcTexts.TooLarge(101, 100));
    }

    [Fact]
    public async Task Unary_OfAnUnknownMethod_IsUnimplemented()
    {
        await using var channel = Open(NewMiddleware(TestMethods.AddAll));
        (await RefusalAsync(channel, new RpcMethod("test.Test", "Nothing", RpcShape.Unary), []))
            .Should()
            .Be(GrpcTexts.UnknownMethod("Nothing", "test.Test"));
    }

    [Fact]
    public async Task Duplex_MessagesBothWays_UntilTheHalfClose()
    {
        await using var channel = Open(NewMiddleware(TestMethods.AddAll));
        using var call = channel.Invoker.AsyncDuplexStreamingCall(
            Bytes(TestMethods.Chat, MethodType.DuplexStreaming),
            host: null,
            default
        );
        foreach (var word in new[] { "one", "", "three" })
        {
            await call.RequestStream.WriteAsync(Encoding.UTF8.GetBytes(word));
            (await call.ResponseStream.MoveNext(default)).Should().BeTrue();
            Encoding.UTF8.GetString(call.ResponseStream.Current).Should().Be(word);
        }

        await call.RequestStream.CompleteAsync();
        (await call.ResponseStream.MoveNext(default)).Should().BeTrue();
        Encoding.UTF8.GetString(call.ResponseStream.Current).Should().Be("bye");
        (await call.ResponseStream.MoveNext(default)).Should().BeFalse();
    }

    [Fact]
    public async Task Dispose_BeforeTheEnd_EndsTheHandler()
    {
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var middleware = NewMiddleware(table => table.AddHang(begun));
        var channel = Open(middleware);
        var answer = AskAsync(channel, TestMethods.Hang, []);
        await begun.Task;
        await channel.DisposeAsync();
        middleware.CallsInFlight.Should().Be(0);
        await Awaiting(() => answer).Should().ThrowExactlyAsync<RpcException>();
    }

    [Fact]
    public async Task Timeout_OfTheCaller_Ends()
    {
        var middleware = NewMiddleware(table => table.AddHang(new TaskCompletionSource()));
        await using var channel = LocalChannel.Open(
            middleware,
            new HeaderDictionary(),
            timeout: "20m",
            new DefaultHttpContext()
        );
        (await RefusalAsync(channel, TestMethods.Hang, []))
            .Should()
            .Be(new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded));
    }

    /// <summary>
    /// The memory budget for responses counts at least twice the response's size, because the JSON gateway holds both
    /// the response and its JSON form.
    /// </summary>
    [Fact]
    public async Task LargeAnswer_IsCountedUntilTheChannelIsDisposed()
    {
        var budget = new SharedBudget(10 * LargeBytes, TimeProvider.System);
        await using (
            var channel = Open(NewMiddleware(TestMethods.AddAll, new GrpcMiddlewareOptions { Answers = budget }))
        )
        {
            (await AskAsync(channel, TestMethods.Echo, new byte[LargeBytes])).Length.Should().Be(LargeBytes);
            budget.HeldBytes.Should().BeInRange(2 * LargeBytes, 10 * LargeBytes);
        }

        budget.HeldBytes.Should().Be(0);
    }

    [Fact]
    public async Task Certificate_OfTheConnection_GoesWithEachCallInMemory()
    {
        var seen = new List<(string? Token, bool HasCertificate)>();
        var inner = new RpcMethod("test.Test", "Inner", RpcShape.Unary);
        var middleware = NewMiddleware(table =>
        {
            table.Unary(inner, (_, context) =>
            {
                var call = GrpcCall.Of(context);
                seen.Add((call.Header("token"), call.PeerCertificate is not null));
                return TestMethods.Answer();
            });
            table.Unary(TestMethods.Echo, async (_, context) =>
            {
                await using var own = LocalChannel.Open(GrpcCall.Of(context), default);
                return new EncodedAnswer { Body = await AskAsync(own, inner, []) };
            });
        });
        using var key = System.Security.Cryptography.ECDsa.Create();
        using var certificate = new CertificateRequest(
            "CN=root",
            key,
            System.Security.Cryptography.HashAlgorithmName.SHA256
        ).CreateSelfSigned(DateTimeOffset.UtcNow, DateTimeOffset.UtcNow.AddHours(1));
        var connection = new DefaultHttpContext();
        connection.Features.Set<ITlsConnectionFeature>(new TlsConnectionFeature { ClientCertificate = certificate });
        await using (
            var gateway = LocalChannel.Open(
                middleware,
                new HeaderDictionary { ["token"] = "t" },
                timeout: null,
                connection
            )
        )
            await AskAsync(gateway, inner, []);
        seen.Should().Equal(("t", true));

        var outer = new DefaultHttpContext();
        outer.Features.Set<ITlsConnectionFeature>(new TlsConnectionFeature { ClientCertificate = certificate });
        outer.Features.Set<IHttpRequestLifetimeFeature>(new HttpRequestLifetimeFeature());
        outer.Request.Protocol = "HTTP/2";
        outer.Request.Method = "POST";
        outer.Request.Path = TestMethods.Echo.Path;
        outer.Request.ContentType = "application/grpc";
        outer.Request.Headers["token"] = "u";
        outer.Request.Body = new MemoryStream(new byte[5]);
        await middleware.InvokeAsync(outer, _ => throw new InvalidOperationException("it is a method"));
        seen[^1].Should().Be(("u", true));
    }

    private static GrpcMiddleware NewMiddleware(Action<GrpcServiceTable> fill, GrpcMiddlewareOptions? options = null)
    {
        var table = new GrpcServiceTable();
        fill(table);
        return new GrpcMiddleware(table, options ?? new GrpcMiddlewareOptions());
    }

    private static LocalChannel Open(GrpcMiddleware middleware) =>
        LocalChannel.Open(middleware, new HeaderDictionary(), timeout: null, new DefaultHttpContext());

    private static async Task<byte[]> AskAsync(LocalChannel channel, RpcMethod method, byte[] request) =>
        await channel.Invoker.AsyncUnaryCall(Bytes(method, MethodType.Unary), host: null, default, request);

    private static async Task<GrpcStatus> RefusalAsync(LocalChannel channel, RpcMethod method, byte[] request)
    {
        var refused = (
            await Awaiting(() => AskAsync(channel, method, request)).Should().ThrowExactlyAsync<RpcException>()
        ).Which;
        return new GrpcStatus((StatusCode)(int)refused.StatusCode, refused.Status.Detail);
    }

    private static Method<byte[], byte[]> Bytes(RpcMethod method, MethodType type)
    {
        var bytes = Marshallers.Create(static (byte[] message) => message, static message => message);
        return new(type, method.Service, method.Name, bytes, bytes);
    }
}
