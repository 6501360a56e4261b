using KvStore.Load;

namespace KvStore.Benchmarks;

/// <summary>The keys that a store has before the first row. Rows change only <see cref="Overwritten"/>.</summary>
internal sealed class StoredKeys(CallsOptions options)
{
    /// <summary>Each key has one version. The keys were written in random order.</summary>
    public KeySpace Listed { get; } = Space("listed/", options.Keys, options.ValueBytes);

    /// <summary>Each key has two versions.</summary>
    public KeySpace Twice { get; } = Space("twice/", options.Keys, options.ValueBytes);

    public KeySpace Overwritten { get; } = Space("overwritten/", options.Keys, options.ValueBytes);

    public KeySpace Large { get; } = Space("large/", options.Repeats(10), valueBytes: 1_000_000);

    /// <summary>One key with many versions.</summary>
    public KeySpace Hot { get; } = Space("hot/", count: 1, options.ValueBytes);

    /// <summary>The revision that lies amid the versions of <see cref="Hot"/>.</summary>
    public long HotRevision { get; private set; }

    public static KeySpace Space(string prefix, int count, int valueBytes) =>
        new()
        {
            Prefix = prefix,
            Count = count,
            ValueBytes = valueBytes,
        };

    public async Task WriteAsync(CallTurn turn)
    {
        foreach (var keys in new[] { Listed, Twice, Twice, Overwritten, Large })
            await turn.FillAsync(keys);
        var versions = options.Keys / 4;
        HotRevision = await turn.RevisionAsync(turn.First) + (versions / 2);
        var puts = new PutWorkload(Hot, ClusterLoad.Options);
        await ClusterLoad.CompleteAsync(puts, turn.Channels, clients: 64, versions);
    }
}
