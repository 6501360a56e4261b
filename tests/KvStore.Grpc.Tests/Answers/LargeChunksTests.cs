using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Testing;

namespace KvStore.Grpc.Tests;

/// <summary>
/// A stream that must keep up with all writes, such as a watch, sends its responses in large chunks. The test's client
/// reads nothing, so its connection's memory shows the size of the blocked chunk.
/// </summary>
public sealed class LargeChunksTests
{
    private const int MiB = 1 << 20;

    /// <summary>
    /// The memory budget for client connections allows one large response chunk for each this many bytes.
    /// </summary>
    private const int MemoryPerChunk = 16 * AnswerChunks.BytesMax;

    [Theory]
    [InlineData(true, 4, 4)]
    [InlineData(true, 2, 2)]
    [InlineData(false, 4, 0)]
    public async Task Streams_ThatMustKeepUp_GetLargeChunks_WhileThereIsRoom(bool mustKeepUp, int room, int large)
    {
        const int Streams = 4;
        var memory = new ClientMemory(room * MemoryPerChunk, TimeProvider.System);
        var blocked = 0;
        await using var host = await GrpcHost.StartAsync(
            table => AddLargeMessage(table, mustKeepUp, () => Interlocked.Increment(ref blocked)),
            kestrel: new GrpcKestrelOptions { Memory = memory }
        );
        using var client = await Http2Wire.ConnectAsync(host.Port);
        await client.SendAsync([.. Http2Wire.Preface, .. NoStreamWindow()]);

        for (var i = 0; i < Streams; i++)
            await client.SendAsync(Http2Wire.Call((2 * i) + 1, TestMethods.Repeat.Path, []));
        await Until.TrueAsync(() => Volatile.Read(ref blocked) == Streams);

        var smallBytes = (Streams - large) * 3 * AnswerChunks.Bytes;
        var largeBytes = large * AnswerChunks.BytesMax;
        memory.HeldBytes.Should().BeInRange(largeBytes, largeBytes + smallBytes + (AnswerChunks.BytesMax / 2));

        client.Dispose();
        await Until.TrueAsync(memory.LargeChunks.TryTake, what: "ended streams give their chunks back");
    }

    [Fact]
    public void Chunk_ThatWasGivenBack_CanBeTakenAgain()
    {
        var chunks = new ClientMemory(MemoryPerChunk, TimeProvider.System).LargeChunks;
        chunks.TryTake().Should().BeTrue();
        chunks.TryTake().Should().BeFalse();

        chunks.GiveBack();

        chunks.TryTake().Should().BeTrue();
    }

    /// <summary>A SETTINGS frame with an INITIAL_WINDOW_SIZE of 0.</summary>
    private static byte[] NoStreamWindow() => Http2Wire.Frame(Http2Frame.Settings, 0, 0, [0, 4, 0, 0, 0, 0]);

    private static void AddLargeMessage(GrpcServiceTable table, bool mustKeepUp, Action onBlocked)
    {
        Task WriteAsync(EncodedRequest request, IServerStreamWriter<EncodedAnswer> responses, ServerCallContext context)
        {
            // As in a watch response, the events are passed separately, as the `Rest` of the message.
            ReadOnlyMemory<byte>[] events = [new byte[MiB]];
            var answer = new EncodedAnswer
            {
                Rest = events,
                RestBytes = MiB,
                MustKeepUp = mustKeepUp,
            };
            var writing = responses.WriteAsync(answer);
            onBlocked();
            return writing;
        }

        var method = EncodedMethod.Of(TestMethods.Repeat);
        table.MapGrpcService([TestMethods.Repeat], () =>
            [ServerServiceDefinition.CreateBuilder().AddMethod(method, WriteAsync).Build()]
        );
    }
}
