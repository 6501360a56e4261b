using KvStore.Load;
using KvStore.Protocol.Etcd;

namespace KvStore.Benchmarks;

/// <summary>Creating watchers, and their events from the history and from new writes.</summary>
internal static class WatchRows
{
    public static CallRow Create { get; } = CallRow.Of("watch: create", CreateAsync);

    public static CallRow CatchUp { get; } = CallRow.Of("watch: catch up, for each event", CatchUpAsync);

    public static CallRow AmongPrefixes { get; } = new("watch: put among many watched prefixes", PreparePrefixesAsync);

    public static CallRow ManyWatchers { get; } = new("watch: event for each of many watchers", PrepareWatchersAsync);

    public static IEnumerable<CallRow> All =>
        [
            Create,
            CatchUp,
            CallRow.Of("watch: catch up with previous values, for each event", CatchUpWithPreviousAsync),
            CallRow.Of("watch: catch up on one key", CatchUpOnKeyAsync),
            AmongPrefixes,
            ManyWatchers,
        ];

    public static WatchCreateRequest WatcherOf(KeySpace keys) => new() { Key = keys.Start(), RangeEnd = keys.End };

    private static async Task<long> CreateAsync(CallTurn turn)
    {
        var watchers = Enumerable
            .Range(0, turn.Options.Keys / 10)
            .Select(_ => new WatchCreateRequest { Key = turn.Stored.Listed.AnyKey() })
            .ToList();
        await WatchStream.OpenAsync(turn, watchers);
        return watchers.Count;
    }

    private static async Task<long> CatchUpAsync(CallTurn turn)
    {
        var stream = await FromStartAsync(turn, WatcherOf(turn.Stored.Listed));
        return await stream.ReceiveAsync(turn.Stored.Listed.Count);
    }

    private static async Task<long> CatchUpWithPreviousAsync(CallTurn turn)
    {
        var keys = turn.Stored.Twice;
        var watcher = WatcherOf(keys);
        watcher.PrevKv = true;
        var stream = await FromStartAsync(turn, watcher);
        var events = await stream.ReceiveAsync(2 * keys.Count);
        Expect.Count(stream.PreviousValues, keys.Count, "previous values");
        return events;
    }

    private static async Task<long> CatchUpOnKeyAsync(CallTurn turn)
    {
        var stream = await FromStartAsync(turn, new WatchCreateRequest { Key = turn.Stored.Listed.AnyKey() });
        return await stream.ReceiveAsync(1);
    }

    private static Task<WatchStream> FromStartAsync(CallTurn turn, WatchCreateRequest watcher)
    {
        watcher.StartRevision = 1;
        return WatchStream.OpenAsync(turn, [watcher]);
    }

    private static async Task<MeasuredWork> PreparePrefixesAsync(CallTurn turn)
    {
        var prefixes = Enumerable.Range(0, turn.Options.Keys / 10).Select(_ => turn.NewKeys(1)).ToList();
        var stream = await WatchStream.OpenAsync(turn, prefixes.ConvertAll(WatcherOf));
        var written = prefixes[..turn.Options.Repeats(400)];
        return () => PutAndReceiveAsync(turn, written, stream, events: written.Count);
    }

    private static async Task<MeasuredWork> PrepareWatchersAsync(CallTurn turn)
    {
        const int Puts = 20;
        var keys = turn.NewKeys(1);
        var watchers = turn.Options.Keys / 20;
        var stream = await WatchStream.OpenAsync(turn, [.. Enumerable.Repeat(WatcherOf(keys), watchers)]);
        return () => PutAndReceiveAsync(turn, [.. Enumerable.Repeat(keys, Puts)], stream, events: Puts * watchers);
    }

    /// <summary>Puts one key into each of the spaces, while the stream is read.</summary>
    private static async Task<long> PutAndReceiveAsync(
        CallTurn turn,
        List<KeySpace> spaces,
        WatchStream stream,
        long events
    )
    {
        var receiving = stream.ReceiveAsync(events);
        await turn.RepeatAsync(spaces.Count, CallTurn.ManyClients, (channel, number) =>
        {
            var keys = spaces[(int)number];
            return turn.PutAsync(channel, new PutRequest { Key = keys.Key(0), Value = keys.NewValue() });
        });
        return await receiving;
    }
}
