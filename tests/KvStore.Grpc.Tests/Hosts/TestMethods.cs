using Grpc.Core;
using KvStore.Grpc.Server;
using CoreCode = Grpc.Core.StatusCode;

namespace KvStore.Grpc.Tests;

/// <summary>Test RPC methods whose requests and responses are raw bytes.</summary>
internal static class TestMethods
{
    public static readonly RpcMethod Echo = new("test.Test", "Echo", RpcShape.Unary);
    public static readonly RpcMethod Fail = new("test.Test", "Fail", RpcShape.Unary);
    public static readonly RpcMethod Repeat = new("test.Test", "Repeat", RpcShape.ServerStreaming);
    public static readonly RpcMethod Lengths = new("test.Test", "Lengths", RpcShape.ServerStreaming);
    public static readonly RpcMethod Sum = new("test.Test", "Sum", RpcShape.ClientStreaming);
    public static readonly RpcMethod Chat = new("test.Test", "Chat", RpcShape.Duplex);
    public static readonly RpcMethod Hang = new("test.Test", "Hang", RpcShape.Unary);

    public static void Unary(
        this GrpcServiceTable table,
        RpcMethod method,
        UnaryServerMethod<EncodedRequest, EncodedAnswer> handler
    ) =>
        table.MapGrpcService([method], () =>
            [ServerServiceDefinition.CreateBuilder().AddMethod(EncodedMethod.Of(method), handler).Build()]
        );

    public static Task<EncodedAnswer> Answer(ReadOnlyMemory<byte> message = default) =>
        Task.FromResult(new EncodedAnswer { Body = message });

    /// <summary>Ends the call with an error status, without throwing an exception.</summary>
    public static Task<EncodedAnswer> Refuse(this ServerCallContext context, StatusCode code, string text)
    {
        context.Status = new Status((CoreCode)(int)code, text);
        return Task.FromResult(EncodedAnswer.None);
    }

    public static void AddEcho(this GrpcServiceTable table) => table.Unary(Echo, (request, _) => Answer(request.Bytes));

    /// <summary>
    /// Adds an Echo method that ignores the request, and answers with the text that the function derives from the call.
    /// </summary>
    public static void AddText(this GrpcServiceTable table, Func<GrpcCall, string> text) =>
        table.Unary(Echo, (_, context) => Answer(System.Text.Encoding.ASCII.GetBytes(text(GrpcCall.Of(context)))));

    public static byte[] OfLength(int length) => [.. Enumerable.Range(0, length).Select(i => (byte)(i + length))];

    public static void AddChat(this GrpcServiceTable table) =>
        table.MapGrpcService([Chat], () =>
            [ServerServiceDefinition.CreateBuilder().AddMethod(EncodedMethod.Of(Chat), ChatAsync).Build()]
        );

    /// <summary>Adds a method that completes <c>begun</c>, and then waits until the call is cancelled.</summary>
    public static void AddHang(this GrpcServiceTable table, TaskCompletionSource begun) =>
        table.Unary(Hang, async (_, context) =>
        {
            begun.TrySetResult();
            await Task.Delay(Timeout.Infinite, context.CancellationToken);
            return EncodedAnswer.None;
        });

    public static void AddAll(GrpcServiceTable table)
    {
        table.AddEcho();
        table.AddChat();
        table.MapGrpcService([Repeat, Lengths], () =>
            [
                ServerServiceDefinition
                    .CreateBuilder()
                    .AddMethod(EncodedMethod.Of(Repeat), RepeatAsync)
                    .AddMethod(EncodedMethod.Of(Lengths), LengthsAsync)
                    .Build(),
            ]
        );
        table.AddSum(static _ => { });
    }

    /// <summary>
    /// Adds a client-streaming method that passes each request to the callback, and answers with the total number of
    /// bytes.
    /// </summary>
    public static void AddSum(this GrpcServiceTable table, Action<byte[]> onRequest)
    {
        table.MapGrpcService([Sum], () =>
            [ServerServiceDefinition.CreateBuilder().AddMethod(EncodedMethod.Of(Sum), SumAsync).Build()]
        );

        async Task<EncodedAnswer> SumAsync(IAsyncStreamReader<EncodedRequest> requests, ServerCallContext context)
        {
            var sum = 0;
            while (await requests.MoveNext(CancellationToken.None))
            {
                sum += requests.Current.Bytes.Length;
                onRequest(requests.Current.Bytes.ToArray());
            }

            return new EncodedAnswer { Body = BitConverter.GetBytes(sum) };
        }
    }

    /// <summary>Answers with each byte of the request as a message of its own.</summary>
    private static async Task RepeatAsync(
        EncodedRequest request,
        IServerStreamWriter<EncodedAnswer> responses,
        ServerCallContext context
    )
    {
        for (var i = 0; i < request.Bytes.Length; i++)
            await responses.WriteAsync(new EncodedAnswer { Body = request.Bytes.Slice(i, 1) });
    }

    /// <summary>
    /// Reads the request as a list of lengths, and answers with one message of each length. Flushes only after a large
    /// message.
    /// </summary>
    private static async Task LengthsAsync(
        EncodedRequest request,
        IServerStreamWriter<EncodedAnswer> responses,
        ServerCallContext context
    )
    {
        responses.WriteOptions = new WriteOptions(WriteFlags.BufferHint);
        var lengths = System.Runtime.InteropServices.MemoryMarshal.Cast<byte, int>(request.Bytes.Span).ToArray();
        foreach (var length in lengths)
        {
            await responses.WriteAsync(new EncodedAnswer { Body = OfLength(length) });
            if (length > AnswerChunks.Bytes)
                await GrpcCall.Of(context).FlushAsync();
        }
    }

    /// <summary>Echoes until the half-close, then says "bye".</summary>
    private static async Task ChatAsync(
        IAsyncStreamReader<EncodedRequest> requests,
        IServerStreamWriter<EncodedAnswer> responses,
        ServerCallContext context
    )
    {
        while (await requests.MoveNext(CancellationToken.None))
            await responses.WriteAsync(new EncodedAnswer { Body = requests.Current.Bytes });
        await responses.WriteAsync(new EncodedAnswer { Body = "bye"u8.ToArray() });
    }
}
