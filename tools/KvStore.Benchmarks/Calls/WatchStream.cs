using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>A stream of watchers that counts their events. It ends with its turn.</summary>
internal sealed class WatchStream
{
    private readonly DuplexCall<WatchRequest, WatchResponse> _call;
    private long _created;
    private long _events;

    private WatchStream(CallTurn turn)
    {
        var options = turn.Target.CallOptions;
        _call = turn.Own(
            turn.First.Duplex<WatchRequest, WatchResponse>(GrpcPaths.Watch, WatchResponse.Parser, options, turn.Limit)
        );
    }

    /// <summary>The events so far that had a previous value.</summary>
    public long PreviousValues { get; private set; }

    /// <summary>Returns when all watchers are created.</summary>
    public static async Task<WatchStream> OpenAsync(CallTurn turn, IReadOnlyList<WatchCreateRequest> watchers)
    {
        var stream = new WatchStream(turn);
        // A server stops reading requests while nobody reads its answers.
        var reading = stream.ReadUntilAsync(() => stream._created == watchers.Count);
        foreach (var watcher in watchers)
            await stream._call.WriteAsync(new WatchRequest { CreateRequest = watcher });
        await reading;
        return stream;
    }

    /// <summary>Reads until the stream has had this many events in all, and returns their number.</summary>
    public async Task<long> ReceiveAsync(long events)
    {
        await ReadUntilAsync(() => _events >= events);
        return Expect.Count(_events, events, "events");
    }

    private async Task ReadUntilAsync(Func<bool> isDone)
    {
        while (!isDone())
        {
            Expect.That(await _call.MoveNextAsync(), "the watch stream stays open");
            var answer = _call.Current;
            if (answer.Canceled)
                throw new InvalidOperationException($"a watcher was cancelled: {answer}");
            if (answer.Created)
                _created++;
            _events += answer.Events.Count;
            PreviousValues += answer.Events.Count(static change => change.PrevKv is not null);
        }
    }
}
