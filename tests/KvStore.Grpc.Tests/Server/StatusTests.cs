using KvStore.Grpc.Client;
using KvStore.Grpc.Server;

namespace KvStore.Grpc.Tests;

/// <summary>Tests how a handler's result or exception maps to the caller's gRPC status.</summary>
public sealed class StatusTests
{
    public static TheoryData<StatusCode> Errors()
    {
        var codes = new TheoryData<StatusCode>();
        foreach (var code in Enum.GetValues<StatusCode>().Where(code => code != StatusCode.OK))
            codes.Add(code);
        return codes;
    }

    [Theory]
    [MemberData(nameof(Errors))]
    public async Task Handler_SetsStatus_CallerSeesCodeAndText(StatusCode code)
    {
        const string Text = "etcdserver: ümläut 100% \n end";
        await using var host = await GrpcHost.StartAsync(table =>
            table.Unary(TestMethods.Fail, (_, context) => context.Refuse(code, Text))
        );
        using var channel = new GrpcChannel(host.Endpoint);
        var thrown = (
            await Awaiting(() =>
                    channel.UnaryAsync(TestMethods.Fail.Path, default, new CallOptions { Repeat = RepeatRule.Never })
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(code, Text));
        host.Middleware.Table.Counters.Single().Handled(code).Should().Be(1);
    }

    [Fact]
    public async Task Handler_Throws_CallerSeesNoDetailAndTheCallbackDoes()
    {
        var seen = new TaskCompletionSource<Exception>();
        var options = new GrpcMiddlewareOptions
        {
            OnUnhandledException = (_, exception) => seen.TrySetResult(exception),
        };
        await using var host = await GrpcHost.StartAsync(
            table => table.Unary(TestMethods.Fail, (_, _) => throw new InvalidOperationException("secret path /root")),
            options
        );
        using var channel = new GrpcChannel(host.Endpoint);
        var thrown = (
            await Awaiting(() => channel.UnaryAsync(TestMethods.Fail.Path, default))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(StatusCode.Internal, "internal error"));
        (await seen.Task).Message.Should().Be("secret path /root");
    }

    [Fact]
    public async Task Handler_FindsNoMemory_CallerIsToldThatItIsExhausted()
    {
        await using var host = await GrpcHost.StartAsync(table =>
            table.Unary(TestMethods.Fail, (_, _) => throw new InsufficientMemoryException())
        );
        using var channel = new GrpcChannel(host.Endpoint);
        var thrown = (
            await Awaiting(() =>
                    channel.UnaryAsync(TestMethods.Fail.Path, default, new CallOptions { Repeat = RepeatRule.Never })
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown
            .Status.Should()
            .Be(new GrpcStatus(StatusCode.ResourceExhausted, "the server does not have enough memory for this call"));
    }

    [Fact]
    public async Task Handler_ThrowsStatusWithTrailers_CallerSeesBoth()
    {
        await using var host = await GrpcHost.StartAsync(table => table.Unary(TestMethods.Fail, (_, context) =>
            {
                context.ResponseTrailers.Add("one", "1");
                context.ResponseTrailers.Add("two-bin", [2, 0, 255]);
                throw new GrpcException(StatusCode.Aborted, "etcdserver: no");
            }));
        using var channel = new GrpcChannel(host.Endpoint);
        var thrown = (
            await Awaiting(() => channel.UnaryAsync(TestMethods.Fail.Path, default))
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(StatusCode.Aborted, "etcdserver: no"));
        thrown.Trailers["one"].Should().Be("1");
        BinaryMetadata.TryDecode(thrown.Trailers["two-bin"]!, out var two).Should().BeTrue();
        two.Should().Equal(2, 0, 255);
    }

    [Fact]
    public async Task Admission_Refuses_HandlerIsNotRun()
    {
        var ran = false;
        var options = new GrpcMiddlewareOptions
        {
            Admit = call =>
                call.Header("hasleader") == "true"
                    ? new GrpcStatus(StatusCode.Unavailable, "etcdserver: no leader")
                    : GrpcStatus.OK,
        };
        await using var host = await GrpcHost.StartAsync(table => table.Unary(TestMethods.Fail, (_, _) =>
                {
                    ran = true;
                    return TestMethods.Answer();
                }), options);
        using var channel = new GrpcChannel(host.Endpoint);
        var headers = new Metadata();
        headers.Add("hasleader", "true");
        var thrown = (
            await Awaiting(() =>
                    channel.UnaryAsync(TestMethods.Fail.Path, default, new CallOptions { Headers = headers })
                )
                .Should()
                .ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Message.Should().Be("etcdserver: no leader");
        ran.Should().BeFalse();
        await channel.UnaryAsync(TestMethods.Fail.Path, default);
        ran.Should().BeTrue();
    }
}
