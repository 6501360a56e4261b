using KvStore.Protocol.Etcd;

namespace KvStore.Faults;

/// <summary>
/// Watches all keys from the first revision on, which gives the checker the order of all changes. It also compacts the
/// store, but never beyond what it has seen.
/// </summary>
internal sealed class WitnessClient(Caller caller)
{
    /// <summary>
    /// Compactions keep so few revisions that some watches and historical reads fail with a compaction error.
    /// </summary>
    private const int KeptRevisions = 300;

    private static readonly TimeSpan _compactionInterval = TimeSpan.FromSeconds(7);

    private long _revision = 1;

    public long Revision => Volatile.Read(ref _revision);

    /// <summary>No compaction has gone beyond this revision.</summary>
    public long Kept => Math.Max(1, Revision - KeptRevisions);

    public async Task WatchAsync(CancellationToken stop)
    {
        using var retry = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (!stop.IsCancellationRequested)
        {
            var request = Requests.Watch(Requests.All, Revision + 1, withPrevious: false);
            await caller.WatchAsync(request, reached => Volatile.Write(ref _revision, reached), stop);
            await retry.WaitForNextTickAsync(CancellationToken.None);
        }
    }

    public async Task CompactAsync(CancellationToken stop)
    {
        while (await Waits.PassAsync(_compactionInterval, stop))
            await caller.CallAsync<CompactionResponse>(
                Method.Compact,
                new CompactionRequest { Revision = Kept },
                _compactionInterval
            );
    }

    /// <summary>
    /// Writes a key, and waits for its event. The watch has then seen every revision that any client knows.
    /// </summary>
    public async Task CatchUpAsync()
    {
        PutResponse? last = null;
        await Waits.UntilAsync("an answer to the witness's put", async () =>
            (
                last = await caller.WriteAsync<PutResponse>(
                    Method.Put,
                    static call => Requests.Put(call, "end"),
                    Waits.CallTimeout
                )
            )
                is not null
        );
        await Waits.UntilAsync($"revision {last!.Header.Revision} at the witness", () =>
            Revision >= last.Header.Revision
        );
    }

    /// <summary>Waits until all leases have expired. The clients must have stopped renewing them.</summary>
    public Task UntilLeasesHaveEndedAsync() =>
        Task.WhenAll(
            new[] { Keys.Leased, Keys.Expiring, Keys.Locks }.Select(prefix =>
                Waits.UntilAsync($"the end of the leases under {prefix}", async () =>
                    await caller.CallAsync<RangeResponse>(Method.Range, Requests.Range(prefix), Waits.CallTimeout)
                        is { Count: 0 }
                )
            )
        );
}
