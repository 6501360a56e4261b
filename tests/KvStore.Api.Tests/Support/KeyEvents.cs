using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;

namespace KvStore.Api.Tests;

/// <summary>Watches a prefix, so that a test can wait for the effects of a call that is still running.</summary>
internal sealed class KeyEvents : IDisposable
{
    private readonly DuplexCall<WatchRequest, WatchResponse> _watch;
    private readonly Queue<Event> _events = new();

    private KeyEvents(DuplexCall<WatchRequest, WatchResponse> watch) => _watch = watch;

    public static async Task<KeyEvents> OfAsync(ApiHost host, string prefix, Metadata? caller = null)
    {
        var options = new CallOptions { Headers = caller ?? Metadata.Empty };
        var watch = host.Channel.Duplex<WatchRequest, WatchResponse>(
            ApiHost.Path("Watch/Watch"),
            WatchResponse.Parser,
            options
        );
        var key = ByteString.CopyFromUtf8(prefix);
        var end = ByteString.CopyFromUtf8(prefix[..^1] + (char)(prefix[^1] + 1));
        await watch.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = key, RangeEnd = end },
            }
        );
        (await watch.MoveNextAsync()).Should().BeTrue();
        return new KeyEvents(watch);
    }

    /// <summary>The next event, as "PUT key" or "DELETE key".</summary>
    public async Task<string> NextAsync()
    {
        while (_events.Count == 0)
        {
            (await _watch.MoveNextAsync()).Should().BeTrue();
            foreach (var change in _watch.Current.Events)
                _events.Enqueue(change);
        }

        var next = _events.Dequeue();
        return $"{(next.Type == Event.Types.EventType.Put ? "PUT" : "DELETE")} {next.Kv.Key.ToStringUtf8()}";
    }

    public void Dispose() => _watch.Dispose();
}
