using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>Tests deadlines and cancellation on a fake clock.</summary>
public sealed class TimeTests
{
    [Fact]
    public async Task Deadline_Passes_CallerAndServerSayDeadlineExceeded()
    {
        var time = new RecordingFakeTime();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var ended = new TaskCompletionSource<GrpcStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        GrpcCall? call = null;
        var options = new GrpcMiddlewareOptions
        {
            Time = time,
            Admit = admitted =>
            {
                call = admitted;
                return GrpcStatus.OK;
            },
            OnFinished = (_, status) => ended.TrySetResult(status),
        };
        await using var host = await GrpcHost.StartAsync(table => table.AddHang(begun), options);
        using var raw = new RawCall();
        var answer = raw.SendAsync(
            host.Endpoint,
            TestMethods.Hang.Path,
            RawCall.Frame([]),
            headers: ("grpc-timeout", "5S")
        );
        await begun.Task.WaitAsync(Timeouts.Shortest);
        await Until.TrueAsync(() => time.Timers.Count > 0, Timeouts.Shortest);
        // The client's own timer must fire first, so the server adds 25 ms and 0.1 % of the timeout.
        time.Advance(TimeSpan.FromMilliseconds(5029));
        call!.CancellationToken.IsCancellationRequested.Should().BeFalse();
        answer.IsCompleted.Should().BeFalse();
        time.Advance(TimeSpan.FromMilliseconds(1));
        var got = await answer.WaitAsync(Timeouts.Shortest);
        (got.Status, got.Message).Should().Be(("4", "context deadline exceeded"));
        (await ended.Task.WaitAsync(Timeouts.Shortest)).Code.Should().Be(StatusCode.DeadlineExceeded);
    }

    [Fact]
    public async Task Deadline_OnTheClient_EndsACallTheServerForgot()
    {
        var time = new FakeTimeProvider();
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await GrpcHost.StartAsync(table => table.AddHang(begun));
        using var channel = new GrpcChannel(host.Endpoint, new GrpcChannelOptions { Time = time });
        var call = channel.UnaryAsync(
            TestMethods.Hang.Path,
            default,
            new CallOptions { Timeout = TimeSpan.FromMinutes(1) }
        );
        await begun.Task.WaitAsync(Timeouts.Shortest);
        time.Advance(TimeSpan.FromMinutes(1));
        var thrown = (
            await Awaiting(() => call.WaitAsync(Timeouts.Shortest)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(StatusCode.DeadlineExceeded, "context deadline exceeded"));
    }

    [Fact]
    public async Task Caller_Cancels_BothSidesSayCanceled()
    {
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var ended = new TaskCompletionSource<GrpcStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await GrpcHost.StartAsync(
            table => table.AddHang(begun),
            new GrpcMiddlewareOptions { OnFinished = (_, status) => ended.TrySetResult(status) }
        );
        using var channel = new GrpcChannel(host.Endpoint);
        using var cancel = new CancellationTokenSource();
        var call = channel.UnaryAsync(TestMethods.Hang.Path, default, cancellationToken: cancel.Token);
        await begun.Task.WaitAsync(Timeouts.Shortest);
        await cancel.CancelAsync();
        var thrown = (
            await Awaiting(() => call.WaitAsync(Timeouts.Shortest)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(StatusCode.Canceled, "context canceled"));
        (await ended.Task.WaitAsync(Timeouts.Shortest))
            .Should()
            .Be(new GrpcStatus(StatusCode.Canceled, "context canceled"));
    }

    [Fact]
    public async Task Stream_Disposed_EndsTheServersCallAndLeaksNothing()
    {
        // W12: a cancelled stream is counted once and leaves no call behind.
        var ended = new TaskCompletionSource<GrpcStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var host = await GrpcHost.StartAsync(
            TestMethods.AddAll,
            new GrpcMiddlewareOptions { OnFinished = (_, status) => ended.TrySetResult(status) }
        );
        using var channel = new GrpcChannel(host.Endpoint);
        var call = channel.OpenStream(TestMethods.Chat.Path);
        await call.WriteAsync("x"u8.ToArray());
        (await call.MoveNextAsync()).Should().BeTrue();
        call.Dispose();
        (await ended.Task.WaitAsync(Timeouts.Shortest)).Code.Should().Be(StatusCode.Canceled);
        host.Middleware.CallsInFlight.Should().Be(0);
        var counters = host.Middleware.Table.Counters.Single(counters => counters.Method == TestMethods.Chat);
        (counters.Started, counters.Handled(StatusCode.Canceled), counters.Handled(StatusCode.OK))
            .Should()
            .Be((1, 1, 0));
    }

    [Fact]
    public async Task Server_Stops_StreamsAreToldAndUnaryCallsFinish()
    {
        using var stopping = new CancellationTokenSource();
        var release = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var begun = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var options = new GrpcMiddlewareOptions { Stopping = stopping.Token };
        await using var host = await GrpcHost.StartAsync(
            table =>
            {
                table.AddChat();
                table.Unary(TestMethods.Echo, async (request, context) =>
                {
                    begun.TrySetResult();
                    await release.Task;
                    context.CancellationToken.IsCancellationRequested.Should().BeFalse();
                    return new EncodedAnswer { Body = request.Bytes };
                });
            },
            options
        );
        using var channel = new GrpcChannel(host.Endpoint);
        var unary = channel.UnaryAsync(TestMethods.Echo.Path, "x"u8.ToArray());
        using var stream = channel.OpenStream(TestMethods.Chat.Path);
        await stream.WriteAsync("x"u8.ToArray());
        (await stream.MoveNextAsync()).Should().BeTrue();
        await begun.Task.WaitAsync(Timeouts.Shortest);
        await stopping.CancelAsync();
        var thrown = (
            await Awaiting(async () => await stream.MoveNextAsync()).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.Status.Should().Be(new GrpcStatus(StatusCode.Unavailable, "etcdserver: server stopped"));
        release.SetResult();
        (await unary.WaitAsync(Timeouts.Shortest)).ToArray().Should().Equal("x"u8.ToArray());
    }

    [Fact]
    public async Task Call_WithoutAnybodyThere_IsUnavailableAndSafeToRepeat()
    {
        using var channel = new GrpcChannel("http://127.0.0.1:1");
        var thrown = (
            await Awaiting(() => channel.UnaryAsync("/a/b", default)).Should().ThrowExactlyAsync<GrpcException>()
        ).Which;
        thrown.NeverSent.Should().BeTrue();
        thrown
            .Status.Should()
            .Be(
                new GrpcStatus(
                    StatusCode.Unavailable,
                    "connection error: desc = \"transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused\""
                )
            );
    }
}
