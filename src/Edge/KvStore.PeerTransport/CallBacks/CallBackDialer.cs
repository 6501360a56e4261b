using System.Threading.Channels;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Platform;

namespace KvStore.PeerTransport;

/// <summary>
/// Opens the connections that one peer asks for because it cannot dial this member (see <see cref="CallBacks"/>), and
/// receives on them. There is at most one for each purpose. Any thread.
/// </summary>
internal sealed class CallBackDialer(PeerLink link, PeerReceiver receiver)
{
    private readonly Dictionary<string, Channel<bool>> _requests = Enum.GetValues<PeerChannel>()
        .Select(PeerHandshake.ChannelName)
        .Append(CallBacks.ForCalls)
        .ToDictionary(static purpose => purpose, static _ => Channel.CreateBounded<bool>(1), StringComparer.Ordinal);

    /// <summary>Called when the peer asks for a call-back. An unknown purpose is ignored.</summary>
    public void OnRequest(string purpose) => _requests.GetValueOrDefault(purpose)?.Writer.TryWrite(true);

    /// <summary>Runs until cancelled, or until the member begins to stop.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(stop, link.Options.Stopping);
        using var connection = link.OpenConnection();
        await Task.WhenAll(
            _requests.Select(purpose => AnswerAsync(connection, purpose.Key, purpose.Value.Reader, ending.Token))
        );
    }

    private async Task AnswerAsync(
        GrpcChannel connection,
        string purpose,
        ChannelReader<bool> requests,
        CancellationToken stop
    )
    {
        await ArrivalAsync(requests, stop);
        while (!stop.IsCancellationRequested && requests.TryRead(out _))
        {
            using var replaced = CancellationTokenSource.CreateLinkedTokenSource(stop);
            var receiving = CallBackAsync(connection, purpose, replaced.Token);
            // Wait for the next call-back request. The peer asks only when it has no connection, so a new request means
            // that the current connection is dead, even if this member has not noticed that yet.
            await ArrivalAsync(requests, stop);
            await replaced.CancelAsync();
            await receiving;
        }
    }

    private static async Task ArrivalAsync(ChannelReader<bool> requests, CancellationToken stop) =>
        await ((Task)requests.WaitToReadAsync(stop).AsTask()).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    private async Task CallBackAsync(GrpcChannel connection, string purpose, CancellationToken ended)
    {
        try
        {
            await using var stream = await DialAsync(connection, purpose, ended);
            await receiver.ReceiveCalledBackAsync(link.Member, purpose, stream, ended);
        }
#pragma warning disable CA1031 // The dialer must survive any failure. Our own streams report the reasons.
        catch (Exception)
#pragma warning restore CA1031
        {
            link.Counters.OnReceiveFailure();
        }
    }

    /// <summary>
    /// Retries for as long as the peer waits for this call-back, because the peer sends no new request during that
    /// time.
    /// </summary>
    private async Task<Stream> DialAsync(GrpcChannel connection, string purpose, CancellationToken ended)
    {
        var options = link.Options;
        var asked = options.Time.GetTimestamp();
        while (true)
        {
            var headers = link.Headers(options.Gate?.Introduce());
            headers.Add(PeerHandshake.CallBackHeader, purpose);
            try
            {
                return await connection.UpgradeAsync(
                    PeerMethods.StreamPath,
                    PeerMethods.StreamProtocol,
                    new CallOptions { Headers = headers },
                    ended
                );
            }
            catch (GrpcException failure)
                when (failure.Code == StatusCode.Unavailable
                    && options.Time.GetElapsedTime(asked) < options.ConnectTimeout
                )
            {
                await Task.Delay(options.ReconnectMax, options.Time, ended);
            }
        }
    }
}
