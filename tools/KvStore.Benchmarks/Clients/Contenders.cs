using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;

namespace KvStore.Benchmarks;

/// <summary>
/// A .NET client, used as its documentation shows. Each has a connection of its own, and converts strings for every
/// call.
/// </summary>
internal interface IContender : IDisposable
{
    string Name { get; }

    Task GetAsync(string key);

    Task PutAsync(string key, string value);

    /// <summary>
    /// Starts a watch, and reports the number of events in each answer. No change after its completion is missed.
    /// </summary>
    Task WatchAsync(string key, Action<int> onEvents, CancellationToken cancellationToken);
}

/// <summary>KvStore.Client with its defaults, which include a time limit of 30 s.</summary>
internal sealed class OwnContender(string url) : IContender
{
    private readonly KvClient _client = new(url);

    public string Name => "KvStore.Client";

    public Task GetAsync(string key) => _client.Kv.GetAsync(key);

    public Task PutAsync(string key, string value) => _client.Kv.PutAsync(key, value);

    public async Task WatchAsync(string key, Action<int> onEvents, CancellationToken cancellationToken)
    {
        var read = await _client.Kv.GetRangeAsync(key, cancellationToken: cancellationToken);
        _ = Task.Run(
            async () =>
            {
                await foreach (
                    var batch in _client.Watch.WatchAsync(
                        key,
                        new WatchOptions { From = read.Revision.Next },
                        cancellationToken
                    )
                )
                    onEvents(batch.Events.Count);
            },
            cancellationToken
        );
    }

    public void Dispose() => _client.Dispose();
}

/// <summary>Grpc.Net.Client with the code that Grpc.Tools generates, which the package dotnet-etcd contains.</summary>
internal sealed class BareContender : IContender
{
    private readonly GrpcChannel _channel;
    private readonly KV.KVClient _kv;
    private readonly TimeSpan? _limit;

    public BareContender(string url, TimeSpan? limit)
    {
        _channel = GrpcChannel.ForAddress(
            url,
            new GrpcChannelOptions
            {
                HttpHandler = new SocketsHttpHandler { UseProxy = false },
                DisposeHttpClient = true,
            }
        );
        _kv = new KV.KVClient(_channel);
        _limit = limit;
    }

    public string Name => _limit is null ? "Grpc.Net.Client, no deadline" : "Grpc.Net.Client";

    public Task GetAsync(string key) =>
        _kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8(key) },
            deadline: DateTime.UtcNow + _limit
        ).ResponseAsync;

    public Task PutAsync(string key, string value) =>
        _kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) },
            deadline: DateTime.UtcNow + _limit
        ).ResponseAsync;

    public async Task WatchAsync(string key, Action<int> onEvents, CancellationToken cancellationToken)
    {
        var call = new Watch.WatchClient(_channel).Watch(cancellationToken: cancellationToken);
        await call.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8(key) } },
            cancellationToken
        );
        await call.ResponseStream.MoveNext(cancellationToken);
        _ = Task.Run(
            async () =>
            {
                await foreach (var answer in call.ResponseStream.ReadAllAsync(cancellationToken))
                    onEvents(answer.Events.Count);
            },
            cancellationToken
        );
    }

    public void Dispose() => _channel.Dispose();
}

/// <summary>dotnet-etcd with its defaults: no time limit, and all watches on one stream.</summary>
internal sealed class DotnetEtcdContender(string url) : IContender
{
    private readonly EtcdClient _client = new(url, configureChannelOptions: static options =>
        options.Credentials = ChannelCredentials.Insecure
    );

    public string Name => "dotnet-etcd";

    public Task GetAsync(string key) => _client.GetAsync(key);

    public Task PutAsync(string key, string value) => _client.PutAsync(key, value);

    public async Task WatchAsync(string key, Action<int> onEvents, CancellationToken cancellationToken)
    {
        var confirmed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void OnAnswer(WatchResponse answer)
        {
            confirmed.TrySetResult();
            onEvents(answer.Events.Count);
        }

        await _client.WatchAsync(
            new WatchRequest { CreateRequest = new() { Key = ByteString.CopyFromUtf8(key) } },
            OnAnswer,
            cancellationToken: cancellationToken
        );
        await confirmed.Task.WaitAsync(cancellationToken);
    }

    public void Dispose() => _client.Dispose();
}
