using System.Collections.Concurrent;
using System.Threading.Channels;
using KvStore.Grpc;

namespace KvStore.PeerTransport;

/// <summary>
/// Answers the calls that a peer sends over one call-back connection (<see cref="CarriedCalls"/>). Each call runs in
/// its own task.
/// </summary>
/// <param name="options">The limits of calls.</param>
/// <param name="answer">Checks the caller by its headers, and answers.</param>
internal sealed class CarriedAnswers(
    PeerTransportOptions options,
    Func<Func<string, string?>, byte[], CancellationToken, Task<ReadOnlyMemory<byte>>> answer
)
{
    /// <summary>The most concurrent calls: as many as Kestrel allows on one connection.</summary>
    private const int RunningMax = 4096;

    private readonly Channel<byte[]> _answers = CallFrames.NewQueue();

    /// <summary>The running calls by number. The thread that removes a call disposes its token source.</summary>
    private readonly ConcurrentDictionary<long, CancellationTokenSource> _running = new();

    /// <summary>Runs until the connection ends, and then cancels the calls that are left.</summary>
    public async Task RunAsync(Stream stream, CancellationToken ended)
    {
        using var over = CancellationTokenSource.CreateLinkedTokenSource(ended);
        var writing = CallFrames.WriteAllAsync(_answers, stream, over.Token);
        try
        {
            var frames = new PeerFrames(stream, options.CallBytesMax + CallFrames.HeadersBytesMax);
            while (await frames.MoveNextAsync(ended))
            {
                var (number, header, body) = CallFrames.ReadRequest(frames.Current.Span);
                Cancel(number);
                if (header is not null && !TryBegin(number, header, body))
                    await SendAsync(
                        CallFrames.Refusal(number, new GrpcStatus(StatusCode.Unavailable, "too many calls")),
                        ended
                    );
            }
        }
        finally
        {
            await over.CancelAsync();
            await writing;
            foreach (var number in _running.Keys)
                Cancel(number);
        }
    }

    private bool TryBegin(long number, Func<string, string?> header, byte[] body)
    {
        if (_running.Count >= RunningMax)
            return false;
        var cancellation = new CancellationTokenSource();
        _running[number] = cancellation;
        var cancelled = cancellation.Token;
        _ = Task.Run(
            async () =>
            {
                await SendAsync(await AnswerAsync(number, header, body, cancelled), cancelled);
                if (_running.TryRemove(number, out var source))
                    source.Dispose();
            },
            CancellationToken.None
        );
        return true;
    }

    private async Task<byte[]> AnswerAsync(
        long number,
        Func<string, string?> header,
        byte[] body,
        CancellationToken cancelled
    )
    {
        try
        {
            var bytes = await answer(header, body, cancelled);
            var lengthMax = options.AnswerBytesMax - CallFrames.AnswerHeadBytes;
            return bytes.Length <= lengthMax
                ? CallFrames.Answer(number, bytes.Span)
                : CallFrames.Refusal(number, GrpcTexts.TooLarge(bytes.Length, lengthMax));
        }
#pragma warning disable CA1031 // As over gRPC, any failure of a handler fails only its call.
        catch (Exception failure)
#pragma warning restore CA1031
        {
            return CallFrames.Refusal(
                number,
                failure is GrpcException refused ? refused.Status : new GrpcStatus(StatusCode.Unknown, failure.Message)
            );
        }
    }

    private async Task SendAsync(byte[] frame, CancellationToken cancelled)
    {
        try
        {
            await _answers.Writer.WriteAsync(frame, cancelled);
        }
        catch (Exception gone) when (gone is OperationCanceledException or ChannelClosedException)
        {
            // Nobody waits for this answer any more.
        }
    }

    private void Cancel(long number)
    {
        if (!_running.TryRemove(number, out var source))
            return;
        source.Cancel();
        source.Dispose();
    }
}
