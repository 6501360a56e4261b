using System.Diagnostics;
using Google.Protobuf;
using KvStore.Benchmarks;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Mvcc;
using KvStore.Testing;
using static System.FormattableString;

namespace KvStore.Load.Tests;

/// <summary>
/// Watches all keys that the load generator writes, records the events in a PutLedger, and measures how far they lag
/// behind the puts.
/// </summary>
internal sealed class TimedWatch : IAsyncDisposable
{
    private readonly PutLedger _ledger;
    private readonly OverloadGenerator _generator;
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _reading;
    private readonly RepeatedCall _sampling;

    // Timestamped samples of the revision that the puts had reached. A sample stays until the watch reaches its
    // revision.
    private readonly Queue<(long Timestamp, long Revision)> _ahead = new();
    private long _revision;

    public TimedWatch(GrpcChannel channel, long revision, PutLedger ledger, OverloadGenerator generator)
    {
        _revision = revision;
        _ledger = ledger;
        _generator = generator;
        _reading = Task.Run(() => ReadAsync(channel));
        _sampling = new RepeatedCall("samples of the lag", TimeSpan.FromMilliseconds(100), SampleAsync);
    }

    /// <summary>The revision of the last event.</summary>
    public long Revision => Volatile.Read(ref _revision);

    public TimeSpan LongestLag { get; private set; }

    /// <summary>Why the watch has ended. Null while it is open.</summary>
    public string? Failure { get; private set; }

    /// <summary>Waits until the watch has all acknowledged puts, has ended, or lags more than the limit.</summary>
    public Task CatchUpAsync(TimeSpan lagMax) =>
        Until.TrueAsync(() => Revision >= _generator.Revision || _reading.IsCompleted || LongestLag > lagMax);

    public override string ToString() =>
        Invariant($"watch: at most {LongestLag.TotalSeconds:0.0} s behind; {Failure ?? "still open"}");

    public async ValueTask DisposeAsync()
    {
        await _sampling.DisposeAsync();
        await _ending.CancelAsync();
        await _reading;
        _ending.Dispose();
    }

    private Task SampleAsync()
    {
        _ahead.Enqueue((Stopwatch.GetTimestamp(), _generator.Revision));
        while (_ahead.TryPeek(out var reached) && reached.Revision <= Revision)
            _ahead.Dequeue();
        if (_ahead.TryPeek(out var oldest) && Stopwatch.GetElapsedTime(oldest.Timestamp) is var lag && lag > LongestLag)
            LongestLag = lag;
        return Task.CompletedTask;
    }

    private async Task ReadAsync(GrpcChannel channel)
    {
        var create = new WatchCreateRequest
        {
            Key = _ledger.Keys.Key(0),
            RangeEnd = _ledger.Keys.End,
            StartRevision = Revision + 1,
        };
        using var stream = channel.OpenStream(GrpcPaths.Watch, CallOptions.None, _ending.Token);
        try
        {
            await stream.WriteAsync(new WatchRequest { CreateRequest = create }.ToByteArray(), _ending.Token);
            while (Failure is null && await stream.MoveNextAsync(_ending.Token))
                Read(stream.Current.Span);
            Failure ??= "the member ended the stream";
        }
        catch (Exception ended) when (ended is GrpcException or OperationCanceledException)
        {
            Failure = ended.Message;
        }
    }

    private void Read(ReadOnlySpan<byte> response)
    {
        for (var fields = EncodedFields.Of(response).Fields(); fields.MoveNext(); )
        {
            if (fields.Field == WatchResponse.CanceledFieldNumber)
            {
                Failure = $"the member canceled the watch: {WatchResponse.Parser.ParseFrom(response)}";
            }
            else if (fields.Field == WatchResponse.EventsFieldNumber)
            {
                var pair = new EncodedPair(EncodedFields.BytesOf(fields.Bytes, Event.KvFieldNumber));
                _ledger.OnEvent(PutBodies.NumberOf(pair.Value));
                Volatile.Write(ref _revision, pair.ModRevision);
            }
        }
    }
}
