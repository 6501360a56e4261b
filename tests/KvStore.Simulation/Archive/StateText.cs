using System.Text;
using KvStore.Archive;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>Renders as text, for comparisons, all state that an archive promises to restore.</summary>
public static class StateText
{
    /// <summary>
    /// The revisions, HashKV, and every row of the tables of users, roles, limits, settings and leases.
    /// </summary>
    public static string Of(MvccView view, IOrderedStore store)
    {
        var hash = view.BeginHash(Revision.Zero);
        hash.Next(int.MaxValue);
        var text = new StringBuilder(
            FormattableString.Invariant($"revision {view.Current} compacted {view.Compacted} hash {hash.Value}")
        );
        foreach (var table in "al"u8)
        {
            using var scan = store.Scan([table], [(byte)(table + 1)]);
            while (scan.MoveNext())
                text.Append(' ')
                    .Append(Convert.ToHexString(scan.Key))
                    .Append('=')
                    .Append(Convert.ToHexString(scan.Value));
        }

        return text.ToString();
    }

    /// <summary>
    /// Restores a state from the archive into a new store, without bumping the revision, and returns that state as
    /// text.
    /// </summary>
    public static string Of(ArchiveReplay replay)
    {
        using var store = Restore(replay);
        using var view = MvccStore.Open(store, new MvccOptions { FrequentPairsMax = 1 }, NoTrace.Instance).OpenView();
        return Of(view, store);
    }

    public static IOrderedStore Restore(ArchiveReplay replay)
    {
        var store = new SimulatedStoreProvider(new Prng(1), new SimulatedStoreOptions()).Open("restored");
        ArchiveRestore.Run(replay, store, static _ => 0, static () => { });
        return store;
    }
}
