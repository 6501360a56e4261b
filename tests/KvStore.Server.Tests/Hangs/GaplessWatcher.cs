using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Server.Tests;

/// <summary>
/// Watches all keys on one stream, and fails if a revision is skipped or repeated, or if the stream ends.
/// </summary>
internal sealed class GaplessWatcher : IDisposable
{
    private readonly DuplexCall<WatchRequest, WatchResponse> _call;
    private readonly Task _reading;
    private long _revision;

    public GaplessWatcher(GrpcChannel channel, long after, CallOptions options)
    {
        _revision = after;
        _call = channel.Duplex<WatchRequest, WatchResponse>(GrpcPaths.Watch, WatchResponse.Parser, options);
        _reading = ReadAsync();
    }

    public async Task UntilSeenAsync(long revision, CancellationToken cancellationToken)
    {
        await Until.TrueAsync(
            () => Volatile.Read(ref _revision) >= revision || _reading.IsCompleted,
            interval: TimeSpan.FromMilliseconds(10),
            cancellationToken: cancellationToken
        );
        if (_reading.IsCompleted)
            await _reading;
    }

    public void Dispose() => _call.Dispose();

    private async Task ReadAsync()
    {
        var all = ByteString.CopyFrom(0);
        await _call.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new()
                {
                    Key = all,
                    RangeEnd = all,
                    StartRevision = _revision + 1,
                },
            }
        );
        while (await _call.MoveNextAsync())
        {
            _call.Current.Canceled.Should().BeFalse(_call.Current.CancelReason);
            foreach (var change in _call.Current.Events)
            {
                // The test changes one key in each revision.
                change.Kv.ModRevision.Should().Be(_revision + 1, "a watch has no gap");
                Volatile.Write(ref _revision, change.Kv.ModRevision);
            }
        }

        Assert.Fail("the member ended the watch");
    }
}
