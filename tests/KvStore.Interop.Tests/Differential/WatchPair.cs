using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Testing;

namespace KvStore.Interop.Tests;

/// <summary>
/// Creates and cancels the same watchers on etcd and KvStore during a run of random requests. The watchers vary in
/// filters, previous values and start revision. Watchers that are refused or start at a compacted revision use a second
/// stream, because etcd reports no progress on a stream that ever had such a watcher (difference by design 5 in
/// compatibility.md).
/// </summary>
internal sealed class WatchPair : IAsyncDisposable
{
    private readonly WatchLog _expected;
    private readonly WatchLog _actual;
    private readonly WatchLog _expectedRefused;
    private readonly WatchLog _actualRefused;
    private readonly List<long> _alive = [];
    private bool _isOpen;
    private int _steps;

    public WatchPair(GrpcChannel expected, GrpcChannel actual)
    {
        _expected = new WatchLog(expected);
        _actual = new WatchLog(actual);
        _expectedRefused = new WatchLog(expected);
        _actualRefused = new WatchLog(actual);
    }

    public async Task StepAsync(RequestGenerator generator)
    {
        await OpenAsync();
        _steps++;
        if (_steps % 4 == 0)
        {
            var refused = Refused(generator);
            await _expectedRefused.CreateAsync(refused);
            await _actualRefused.CreateAsync(refused.Clone());
            if (refused.WatchId != _steps || refused.StartRevision >= generator.Compacted)
                return;
            // The server cancels a watcher of a compacted revision, and reports the current compact revision. Wait for
            // that response, because another compaction would change it.
            await _expectedRefused.UntilToldAsync(_steps, WatchLog.Canceled, Timeouts.Usual);
            await _actualRefused.UntilToldAsync(_steps, WatchLog.Canceled, Timeouts.Usual);
        }
        else if (_steps % 6 == 1 && _alive.Count > 3)
            await CancelAsync(generator);
        else
        {
            var watch = Watcher(generator, _steps);
            _alive.Add(_steps);
            await _expected.CreateAsync(watch);
            await _actual.CreateAsync(watch.Clone());
            // Wait until both servers have created the watcher, so that it starts at the same revision on both.
            await _expected.UntilToldAsync(_steps, WatchLog.Created, Timeouts.Usual);
            await _actual.UntilToldAsync(_steps, WatchLog.Created, Timeouts.Usual);
        }
    }

    /// <summary>Waits until all watchers of both servers have been sent everything up to a revision.</summary>
    public async Task UntilCaughtUpAsync(long revision)
    {
        await OpenAsync();
        // Revision 1 belongs to the empty store, so there is no event to wait for.
        if (revision <= 1)
            return;
        await Task.WhenAll(CatchUpAsync(_expected), CatchUpAsync(_actual));

        async Task CatchUpAsync(WatchLog log)
        {
            await log.UntilSeenAsync(revision, Timeouts.Usual);
            // The server ignores progress requests while a watcher waits for a future revision, so limit the attempts.
            // Even unanswered attempts give the stream's other watchers time to catch up.
            await log.TryUntilProgressAsync(revision, attempts: 20);
        }
    }

    /// <summary>
    /// Writes until the watchers of future revisions have started. Then both servers must report progress, and must
    /// have sent the same events.
    /// </summary>
    public async Task CompareAsync(RequestGenerator generator, Func<Task<long>> putAsync)
    {
        for (var i = 0; i <= RequestGenerator.FutureRevisionsMax; i++)
            generator.Revision = await putAsync();
        await _expected.UntilSeenAsync(generator.Revision, Timeouts.Usual);
        await _actual.UntilSeenAsync(generator.Revision, Timeouts.Usual);
        await _expected.UntilProgressAsync(generator.Revision, Timeouts.Usual);
        await _actual.UntilProgressAsync(generator.Revision, Timeouts.Usual);
        AssertEqual(_expected, _actual);
        await UntilRefusedEqualAsync();
        AssertEqual(_expectedRefused, _actualRefused);
    }

    public async ValueTask DisposeAsync()
    {
        await _expected.DisposeAsync();
        await _actual.DisposeAsync();
        await _expectedRefused.DisposeAsync();
        await _actualRefused.DisposeAsync();
    }

    private async Task OpenAsync()
    {
        if (_isOpen)
            return;
        _isOpen = true;
        var everything = new WatchCreateRequest
        {
            Key = ByteString.CopyFrom(0),
            RangeEnd = ByteString.CopyFrom(0),
            PrevKv = true,
            StartRevision = 2,
        };
        await _expected.CreateAsync(everything);
        await _actual.CreateAsync(everything.Clone());
    }

    /// <summary>
    /// Waits up to five seconds until etcd and KvStore have sent the same responses to their refused watchers. It must
    /// poll, because a stream with a refused watcher gets no progress notifications.
    /// </summary>
    private async Task UntilRefusedEqualAsync()
    {
        using var poll = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        for (var i = 0; i < 100 && _expectedRefused.Transcript() != _actualRefused.Transcript(); i++)
            await poll.WaitForNextTickAsync();
    }

    private async Task CancelAsync(RequestGenerator generator)
    {
        await UntilCaughtUpAsync(generator.Revision);
        var victim = _alive[0];
        _alive.RemoveAt(0);
        await _expected.CancelAsync(victim);
        await _actual.CancelAsync(victim);
        // No watcher has the ID 7777, so the servers must not answer its cancellation.
        await _expected.CancelAsync(7777);
        await _actual.CancelAsync(7777);
        await _expected.UntilToldAsync(victim, WatchLog.Canceled, Timeouts.Usual);
        await _actual.UntilToldAsync(victim, WatchLog.Canceled, Timeouts.Usual);
    }

    /// <summary>Names the watcher and the first line that differs; whole transcripts are megabytes.</summary>
    private static void AssertEqual(WatchLog expected, WatchLog actual)
    {
        var left = expected.Transcript().Split('\n');
        var right = actual.Transcript().Split('\n');
        for (var i = 0; i < Math.Max(left.Length, right.Length); i++)
        {
            var want = i < left.Length ? left[i] : "(end)";
            var got = i < right.Length ? right[i] : "(end)";
            if (want == got)
                continue;
            var watcher = left.Take(i).LastOrDefault(line => line.StartsWith("watcher ", StringComparison.Ordinal));
            Assert.Fail($"{watcher}, line {i}, after {(i > 0 ? left[i - 1] : "")}\netcd: {want}\nours: {got}");
        }
    }

    private static WatchCreateRequest Watcher(RequestGenerator generator, int number)
    {
        var watch = new WatchCreateRequest
        {
            WatchId = number,
            PrevKv = number % 2 == 0,
            Fragment = number % 5 == 1,
            ProgressNotify = number % 5 == 2,
        };
        if (number % 3 == 0)
            watch.Key = generator.Key();
        else
            (watch.Key, watch.RangeEnd) = generator.Interval(isOrdered: true);
        if (watch.Key == watch.RangeEnd)
            watch.RangeEnd = ByteString.Empty;
        watch.StartRevision = (number % 7) switch
        {
            0 or 1 => 0,
            2 or 3 or 4 => generator.Compacted + 1,
            5 => generator.Revision,
            _ => generator.Revision + RequestGenerator.FutureRevisionsMax,
        };
        if (number % 5 == 0)
            watch.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        if (number % 9 == 0)
            watch.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        return watch;
    }

    private WatchCreateRequest Refused(RequestGenerator generator) =>
        (_steps / 4 % 4) switch
        {
            0 => new WatchCreateRequest
            {
                Key = generator.Key(),
                StartRevision = Math.Max(1, generator.Compacted - 1),
                WatchId = _steps,
            },
            1 => new WatchCreateRequest { Key = ByteString.CopyFromUtf8("b"), RangeEnd = ByteString.CopyFromUtf8("a") },
            2 => new WatchCreateRequest { Key = generator.Key(), StartRevision = -1 },
            _ => new WatchCreateRequest { Key = ByteString.CopyFromUtf8("never"), WatchId = 4 },
        };
}
