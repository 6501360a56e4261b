using System.Buffers;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Testing;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Tests;

/// <summary>An in-memory call behaves like a network call, except for its origin.</summary>
public sealed class LocalCallTests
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
            await using var call = Open(middleware, TestMethods.Echo);
            (await AskAsync(call, request)).Should().Equal(request);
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
        var middleware = NewMiddleware(table =>
            table.Unary(TestMethods.Fail, (_, context) => context.Refuse(StatusCode.NotFound, "nicht da: ä%"))
        );
        await using var call = Open(middleware, TestMethods.Fail);
        (await RefusalAsync(call, new byte[LargeBytes]))
            .Should()
            .Be(new GrpcStatus(StatusCode.NotFound, "nicht da: ä%"));
    }

    [Fact]
    public async Task Unary_NotAdmitted_NeverReadsItsRequest()
    {
        var closed = new GrpcStatus(StatusCode.Unavailable, "closed");
        var middleware = NewMiddleware(TestMethods.AddAll, new GrpcMiddlewareOptions { Admit = _ => closed });
        await using var call = Open(middleware, TestMethods.Echo);
        (await RefusalAsync(call, new byte[LargeBytes])).Should().Be(closed);
    }

    [Fact]
    public async Task Unary_TooLarge_IsRefusedAsOverAConnection()
    {
        var middleware = NewMiddleware(TestMethods.AddAll, new GrpcMiddlewareOptions { ReceiveBytesMax = 100 });
        await using var call = Open(middleware, TestMethods.Echo);
        (await RefusalAsync(call, new byte[101])).Should().Be(GrpcTexts.TooLarge(101, 100));
    }

    [Fact]
    public async Task Unary_OfAnUnknownMethod_IsUnimplemented()
    {
        var unknown = new RpcMethod("test.Test", "Nothing", RpcShape.Unary);
        await using var call = Open(NewMiddleware(TestMethods.AddAll), unknown);
        (await RefusalAsync(call, [])).Should().Be(GrpcTexts.UnknownMethod("Nothing", "test.Test"));
    }

    /// <summary>A write that has run must not look refused because its answer could not be converted.</summary>
    [Theory]
    [InlineData(false, StatusCode.ResourceExhausted)]
    [InlineData(true, StatusCode.Unavailable)]
    public async Task Unary_WithoutMemoryForItsAnswer_SaysWhetherItHadAnEffect(bool hasEffect, StatusCode code)
    {
        var middleware = NewMiddleware(table => table.Unary(TestMethods.Echo, (_, context) =>
            {
                GrpcCall.Of(context).MayHaveEffect = hasEffect;
                return TestMethods.Answer();
            }));
        await using var call = Open(middleware, TestMethods.Echo);

        var asking = call.AskAsync<byte[]>(default, static _ => throw new InsufficientMemoryException()).AsTask();

        (await StatusOfAsync(asking)).Code.Should().Be(code);
    }

    [Fact]
    public async Task Duplex_MessagesBothWays_UntilTheHalfClose()
    {
        await using var call = Open(NewMiddleware(TestMethods.AddAll), TestMethods.Chat);
        foreach (var word in new[] { "one", "", "three" })
        {
            (await call.TrySendAsync(Encoding.UTF8.GetBytes(word), default)).Should().BeTrue();
            (await call.ReceiveAsync(TextOf)).Should().Be(word);
        }

        call.CompleteRequests();
        (await call.ReceiveAsync(TextOf)).Should().Be("bye");
        (await call.ReceiveAsync(TextOf)).Should().BeNull();
    }

    [Fact]
    public async Task Duplex_AfterItsHandlerHasEnded_TakesNoRequests()
    {
        var closed = new GrpcStatus(StatusCode.Unavailable, "closed");
        var middleware = NewMiddleware(TestMethods.AddAll, new GrpcMiddlewareOptions { Admit = _ => closed });
        await using var call = Open(middleware, TestMethods.Chat);

        (await StatusOfAsync(call.ReceiveAsync(TextOf).AsTask())).Should().Be(closed);

        (await call.TrySendAsync(new byte[LargeBytes], default)).Should().BeFalse();
    }

    [Fact]
    public async Task Dispose_BeforeTheEnd_EndsTheHandler()
    {
        var middleware = NewMiddleware(TestMethods.AddAll);
        var call = Open(middleware, TestMethods.Chat);
        await call.TrySendAsync("one"u8.ToArray(), default);
        await call.ReceiveAsync(TextOf);
        middleware.CallsInFlight.Should().Be(1);

        await call.DisposeAsync();

        middleware.CallsInFlight.Should().Be(0);
    }

    [Fact]
    public async Task Origin_ThatIsAborted_CancelsTheCall()
    {
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var abort = new CancellationTokenSource();
        var origin = new DefaultHttpContext { RequestAborted = abort.Token };
        await using var call = Open(NewMiddleware(table => table.AddHang(begun)), TestMethods.Hang, origin);
        var refusal = RefusalAsync(call, []);
        await begun.Task;

        await abort.CancelAsync();

        (await refusal).Code.Should().Be(StatusCode.Canceled);
    }

    [Fact]
    public async Task Timeout_OfTheCaller_Ends()
    {
        var middleware = NewMiddleware(table => table.AddHang(new TaskCompletionSource()));
        await using var call = LocalCall.Open(
            middleware,
            TestMethods.Hang.Path,
            new HeaderDictionary(),
            timeout: "20m",
            new DefaultHttpContext()
        );
        (await RefusalAsync(call, []))
            .Should()
            .Be(new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded));
    }

    /// <summary>Most of a message's memory is needed after its arrival, to convert and send it.</summary>
    [Theory]
    [InlineData(100)]
    [InlineData(LargeBytes)]
    public async Task MessageOfAStream_IsChargedUntilTheNextIsAskedFor(int bytes)
    {
        var clients = new ClientMemory(10 * LargeBytes, TimeProvider.System);
        await using var connection = new DefaultConnectionContext();
        using var memory = new ConnectionMemory(clients, connection);
        await using var call = Open(NewMiddleware(TestMethods.AddAll), TestMethods.Chat, OriginWith(memory));
        call.SendOnly(new byte[bytes]);

        await call.ReceiveAsync(TextOf);
        clients.HeldBytes.Should().Be(LocalExchange.CopiesOfAnswer * bytes);
        await call.ReceiveAsync(TextOf);
        clients.HeldBytes.Should().Be(LocalExchange.CopiesOfAnswer * "bye".Length);
        await call.ReceiveAsync(TextOf);
        clients.HeldBytes.Should().Be(0);
    }

    [Fact]
    public async Task MessageOfAStream_ThatGrowsWhenConverted_IsChargedInFull()
    {
        var clients = new ClientMemory(LargeBytes, TimeProvider.System);
        await using var connection = new DefaultConnectionContext();
        using var memory = new ConnectionMemory(clients, connection);
        var call = Open(NewMiddleware(TestMethods.AddAll), TestMethods.Chat, OriginWith(memory));
        call.SendOnly(new byte[100]);
        await call.ReceiveAsync(TextOf);

        call.ChargeAtLeast(1);
        clients.HeldBytes.Should().Be(LocalExchange.CopiesOfAnswer * 100);
        call.ChargeAtLeast(1000);
        clients.HeldBytes.Should().Be(1000);
        await call.DisposeAsync();
        clients.HeldBytes.Should().Be(0);
    }

    /// <summary>A piece of a snapshot has 32 KiB and a few fields. Other clients' load must not end a backup.</summary>
    [Fact]
    public async Task PieceOfASnapshot_WhileOthersUseUpTheMemory_IsReceived()
    {
        const int PieceBytes = (32 << 10) + 16;
        var clients = new ClientMemory(10 * LargeBytes, TimeProvider.System);
        await using var connection = new DefaultConnectionContext();
        using var other = new ConnectionMemory(clients, connection);
        using var memory = new ConnectionMemory(clients, connection);
        other.Add(clients.BytesMax);
        await using var call = Open(NewMiddleware(TestMethods.AddAll), TestMethods.Chat, OriginWith(memory));
        call.SendOnly(new byte[PieceBytes]);

        (await call.ReceiveAsync(TextOf)).Should().HaveLength(PieceBytes);
    }

    [Fact]
    public async Task MessageOfAStream_BeyondTheClientsMemory_ClosesItsConnection()
    {
        var clients = new ClientMemory(LargeBytes, TimeProvider.System);
        await using var connection = new DefaultConnectionContext();
        using var memory = new ConnectionMemory(clients, connection);
        await using var call = Open(NewMiddleware(TestMethods.AddAll), TestMethods.Chat, OriginWith(memory));
        call.SendOnly(new byte[LargeBytes]);

        (await StatusOfAsync(call.ReceiveAsync(TextOf).AsTask())).Code.Should().Be(StatusCode.Canceled);

        await Until.TrueAsync(() => connection.ConnectionClosed.IsCancellationRequested);
        clients.HeldBytes.Should().Be(0);
    }

    /// <summary>
    /// The memory budget for responses counts at least twice the response's size, because the JSON gateway holds both
    /// the response and its JSON form.
    /// </summary>
    [Fact]
    public async Task LargeAnswer_IsCountedUntilTheCallIsDisposed()
    {
        var budget = new SharedBudget(10 * LargeBytes, TimeProvider.System);
        var middleware = NewMiddleware(TestMethods.AddAll, new GrpcMiddlewareOptions { Answers = budget });
        await using (var call = Open(middleware, TestMethods.Echo))
        {
            (await AskAsync(call, new byte[LargeBytes])).Length.Should().Be(LargeBytes);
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
                await using var own = LocalCall.Open(GrpcCall.Of(context), inner.Path, default);
                return new EncodedAnswer { Body = await AskAsync(own, []) };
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
            var gateway = LocalCall.Open(
                middleware,
                inner.Path,
                new HeaderDictionary { ["token"] = "t" },
                timeout: null,
                connection
            )
        )
            await AskAsync(gateway, []);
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

    private static DefaultHttpContext OriginWith(ConnectionMemory memory)
    {
        var origin = new DefaultHttpContext();
        origin.Features.Set(memory);
        return origin;
    }

    private static LocalCall Open(GrpcMiddleware middleware, RpcMethod method, HttpContext? origin = null) =>
        LocalCall.Open(
            middleware,
            method.Path,
            new HeaderDictionary(),
            timeout: null,
            origin ?? new DefaultHttpContext()
        );

    private static Task<byte[]> AskAsync(LocalCall call, byte[] request) =>
        call.AskAsync(request, static answer => answer.ToArray()).AsTask();

    private static Task<GrpcStatus> RefusalAsync(LocalCall call, byte[] request) =>
        StatusOfAsync(AskAsync(call, request));

    private static async Task<GrpcStatus> StatusOfAsync(Task failing)
    {
        var refused = (await Awaiting(() => failing).Should().ThrowExactlyAsync<RpcException>()).Which;
        return new GrpcStatus((StatusCode)(int)refused.StatusCode, refused.Status.Detail);
    }

    private static string TextOf(ReadOnlySequence<byte> message) => Encoding.UTF8.GetString(message);
}
