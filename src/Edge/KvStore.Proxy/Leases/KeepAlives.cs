using System.Threading.Channels;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Grpc.Server;
using KvStore.Protocol.Etcd;

namespace KvStore.Proxy;

/// <summary>
/// Serves clients' lease keep-alive streams. Callers share a stream to a member (<see cref="Renewals"/>) only if their
/// headers are equal, because members check a stream's auth token.
/// </summary>
internal sealed class KeepAlives(Upstream upstream, GrpcProxyOptions options)
{
    /// <summary>
    /// Above this many unanswered renewals, the proxy stops reading a client's requests. Enough to hide round trips.
    /// </summary>
    private const int WaitingMax = 64;

    private readonly Lock _lock = new();
    private readonly Dictionary<CallerHeaders, (Renewals Renewals, int Clients)> _shared = [];

    public int Streams => _shared.Count;

    public async Task ServeAsync(
        IAsyncStreamReader<EncodedRequest> requests,
        IServerStreamWriter<EncodedAnswer> responses,
        ServerCallContext context
    )
    {
        var call = GrpcCall.Of(context);
        var caller = CallerHeaders.Of(call);
        var answers = Channel.CreateBounded<Task<LeaseKeepAliveResponse>>(WaitingMax);
        var renewals = Join(caller);
        try
        {
            await StreamTasks.RunAsync([ReadAsync, WriteAsync], call.CancellationToken);
        }
        finally
        {
            if (LeaveAsLast(caller))
                await renewals.DisposeAsync();
        }

        async Task ReadAsync(CancellationToken ending)
        {
            while (await requests.MoveNext(ending))
            {
                var lease = LeaseKeepAliveRequest.Parser.ParseFrom(requests.Current.Bytes.Span).ID;
                var renewal = renewals.RenewAsync(lease, ending);
                await answers.Writer.WriteAsync(renewal, ending);
            }
            answers.Writer.Complete();
        }

        async Task WriteAsync(CancellationToken ending)
        {
            await foreach (var answer in answers.Reader.ReadAllAsync(ending))
            {
                var renewed = await answer;
                var encoded = new EncodedAnswer { Body = renewed.ToByteArray() };
                await call.WriteFrameAsync(responses, encoded);
            }
        }
    }

    private Renewals Join(CallerHeaders caller)
    {
        lock (_lock)
        {
            var (renewals, clients) = _shared.TryGetValue(caller, out var shared)
                ? shared
                : (new Renewals(upstream, caller, options), 0);
            _shared[caller] = (renewals, clients + 1);
            return renewals;
        }
    }

    private bool LeaveAsLast(CallerHeaders caller)
    {
        lock (_lock)
        {
            var (renewals, clients) = _shared[caller];
            _shared[caller] = (renewals, clients - 1);
            return clients == 1 && _shared.Remove(caller);
        }
    }
}
