using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

public sealed class PiecewiseAnswerTests
{
    private const int PrefixBytes = 5;
    private const int PieceBytes = AnswerChunks.Bytes + 1000;

    /// <summary>Bytes that stayed unflushed would make Kestrel spin on a thread that the next piece needs.</summary>
    [Fact]
    public async Task Piece_WhoseSuccessorIsNotReady_IsSentWhole()
    {
        var next = new TaskCompletionSource<ReadOnlyMemory<byte>>(TaskCreationOptions.RunContinuationsAsynchronously);
        var answer = new WaitingAnswer(next.Task) { Body = new byte[PieceBytes] };
        await using var host = await GrpcHost.StartAsync(table => AddAnswer(table, answer));
        using var client = await Http2Wire.ConnectAsync(host.Port);

        await client.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, TestMethods.Repeat.Path, [])]);
        var received = 0;
        while (received < PieceBytes)
            received += (await client.UntilAsync(Http2Frame.Data)).Payload.Length;

        received.Should().Be(PrefixBytes + PieceBytes);
        next.SetResult(ReadOnlyMemory<byte>.Empty);
        await client.UntilAnsweredAsync(1);
    }

    [Fact]
    public async Task Piece_ThatIsRefused_EndsTheCallWithItsStatus()
    {
        var ended = new TaskCompletionSource<GrpcStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        EncodedAnswer answer = new RefusedAnswer { Body = new byte[PieceBytes], RestBytes = PieceBytes };
        await using var host = await GrpcHost.StartAsync(
            table => table.Unary(TestMethods.Fail, (_, _) => Task.FromResult(answer)),
            new GrpcMiddlewareOptions { OnFinished = (_, status) => ended.SetResult(status) }
        );
        using var client = await Http2Wire.ConnectAsync(host.Port);

        await client.SendAsync([.. Http2Wire.Hello, .. Http2Wire.Call(1, TestMethods.Fail.Path, [])]);

        (await ended.Task).Code.Should().Be(StatusCode.Canceled);
    }

    private static void AddAnswer(GrpcServiceTable table, EncodedAnswer answer)
    {
        Task WriteAsync(EncodedRequest request, IServerStreamWriter<EncodedAnswer> responses, ServerCallContext call) =>
            responses.WriteAsync(answer);

        var method = EncodedMethod.Of(TestMethods.Repeat);
        table.MapGrpcService([TestMethods.Repeat], () =>
            [ServerServiceDefinition.CreateBuilder().AddMethod(method, WriteAsync).Build()]
        );
    }

    private sealed class RefusedAnswer() : PiecewiseAnswer(PieceBytes)
    {
        protected internal override bool HasNext => true;

        protected internal override ValueTask<ReadOnlyMemory<byte>> NextAsync() =>
            throw new RpcException(Status.DefaultCancelled);
    }

    private sealed class WaitingAnswer(Task<ReadOnlyMemory<byte>> next) : PiecewiseAnswer(PieceBytes)
    {
        protected internal override bool HasNext => !next.IsCompleted;

        protected internal override ValueTask<ReadOnlyMemory<byte>> NextAsync() => new(next);
    }
}
