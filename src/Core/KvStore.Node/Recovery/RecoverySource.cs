using System.Linq;
using KvStore.Mvcc;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>
/// Reads a stopped member's data for a recovery, and saves what a damaged store allows. It changes no file. One thread.
/// </summary>
/// <remarks>
/// The first row that applies decides:
/// <code>
/// the store is sound                        the store is used
/// the log still begins at its first entry   the log alone is used; nothing is lost
/// only the key table is damaged             it is derived from the values; nothing is lost
/// only values are damaged                   the keys whose current value is unreadable are lost
/// anything else                             refused: a user, a lease or a key's last change could be missed unseen
/// </code>
/// </remarks>
/// <param name="files">The member's disk.</param>
/// <param name="options">The member's directories.</param>
public sealed class RecoverySource(IFileSystem files, NodeOptions options)
{
    /// <summary>
    /// A store that is built from the log alone is held in memory, where it takes up to five times the log's size. A
    /// member normally removes the start of its log before the log has this size.
    /// </summary>
    private const long WholeLogBytesMax = 256L << 20;

    /// <summary>Opens the store in a directory without changing it. Returns null if there is none.</summary>
    public required Func<string, IOrderedStore?> OpenForReading { get; init; }

    /// <summary>Like <see cref="OpenForReading"/>, but a missing table file fails only its reads.</summary>
    public required Func<string, IOrderedStore?> OpenIncomplete { get; init; }

    /// <summary>Returns the observer of the log's replay, or null. It is called at most once.</summary>
    public required Func<IChangeObserver?> Observe { get; init; }

    /// <summary>Called often. It may throw to end the work.</summary>
    public required Action OnStep { get; init; }

    /// <exception cref="StorageException">The data cannot be saved safely, or its member was removed.</exception>
    public RecoveredData Open()
    {
        var path = StoppedMember.TryFind(new UnwrittenFiles(files), new UnwrittenStores(OpenForReading), options);
        if (path is null || FindDamage(path) is not { } damage)
            return Replay(OpenForReading, Observe());
        var store = TryOpenIncomplete(path);
        try
        {
            var data = TryReplayWholeLog(store) ?? Salvage(store, damage);
            data.OnDamage(damage.Message, store);
            return data;
        }
        catch
        {
            store?.Dispose();
            throw;
        }
    }

    /// <summary>
    /// As <see cref="Open"/>, but reads the store alone if the log is missing or unusable. Only for an export: without
    /// the log, nothing shows which writes are lost, nor the cluster's ID and term.
    /// </summary>
    public RecoveredData OpenEvenWithoutLog()
    {
        MemberData.RefuseUnfinishedRestore(files, options);
        try
        {
            return WriteAheadLog.Exists(files, options.WalDirectory)
                ? Open()
                : throw new StorageException(
                    StorageFailure.NotFound,
                    $"there is no member's log in {options.WalDirectory}; give the directory that has the folder member, and any --wal-dir"
                );
        }
        catch (StorageException failed) when (failed is { MayBeDamage: true, IsStoreDamage: false })
        {
            if (WithEmptyLog() is not { } storeAlone)
                throw;
            var data = storeAlone.Open();
            data.LostLog = failed.Message;
            return data;
        }
    }

    /// <summary>Shows a log that begins after the store's last entry. Null if no store has an entry.</summary>
    private RecoverySource? WithEmptyLog()
    {
        var overlay = new UnwrittenFiles(files);
        var path = StoppedMember.TryFind(overlay, new UnwrittenStores(OpenForReading), options);
        using var store = path is null ? null : TryOpenIncomplete(path);
        if (LastEntryIn(store) == LogIndex.Zero)
            return null;
        foreach (var name in overlay.List(options.WalDirectory))
            overlay.Delete($"{options.WalDirectory}/{name}");
        var anyOwner = options.Wal with { Identity = new WalIdentity(default, default) };
        using var log = WriteAheadLog.Open(overlay, options.WalDirectory, anyOwner, NoTrace.Instance, out _);
        var (index, term) = MetaRecords.ReadConsistent(store!);
        log.MarkSnapshot(index, term);
        log.Sync();
        return new RecoverySource(overlay, options with { KeepsMembers = true })
        {
            OpenForReading = OpenForReading,
            OpenIncomplete = OpenIncomplete,
            Observe = static () => null,
            OnStep = OnStep,
        };
    }

    private StorageException? FindDamage(string path)
    {
        try
        {
            using var store = OpenForReading(path);
            return store is null ? null : DamagedTables.Find(store, OnStep).First;
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            return failed;
        }
    }

    private IOrderedStore? TryOpenIncomplete(string path)
    {
        try
        {
            return OpenIncomplete(path);
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            return null;
        }
    }

    /// <summary>Applies the log to an empty store. Null if the log does not cover all of the damaged store.</summary>
    private RecoveredData? TryReplayWholeLog(IOrderedStore? damaged)
    {
        if (LogBytes() > WholeLogBytesMax)
            return null;
        var empty = new UnwrittenStores(static _ => null).Open(options.StoreDirectory);
        RecoveredData data;
        try
        {
            data = Replay(_ => empty, changes: null);
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            return null;
        }

        if (data.Last.Index >= LastEntryIn(damaged))
            return Observed(data, empty);
        data.Dispose();
        return null;
    }

    private long LogBytes() =>
        files
            .List(options.WalDirectory)
            .Where(static name => name.EndsWith(".wal", StringComparison.Ordinal))
            .Sum(name =>
            {
                using var segment = files.OpenForReading($"{options.WalDirectory}/{name}");
                return segment.Length;
            });

    /// <summary>Zero if the store cannot tell.</summary>
    private static LogIndex LastEntryIn(IOrderedStore? damaged)
    {
        try
        {
            return damaged is null ? LogIndex.Zero : MetaRecords.ReadConsistent(damaged).Index;
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            return LogIndex.Zero;
        }
    }

    private RecoveredData Salvage(IOrderedStore? damaged, StorageException damage)
    {
        if (damaged is null)
            throw Refusal("the store does not open", damage);
        var tables = DamagedTables.Find(damaged, OnStep);
        if (tables.Others is { } others)
            throw Refusal("the store's leases, users or members cannot be read", others);
        if (tables.KeyTable is null)
            return ReplayAround(new ReadableValues(damaged, OnStep));
        if (tables.Values is { } values)
            throw Refusal(
                "both the store's values and its list of keys are damaged, so the losses are unknown",
                values
            );
        var rebuilt = new RebuiltKeyTable(damaged, OnStep);
        return Replay(_ => rebuilt, Observe());
    }

    /// <summary>
    /// A command that compares or copies a lost value has an unknown result, on which all later results depend. So the
    /// replay then leaves out that command and all later ones.
    /// </summary>
    private RecoveredData ReplayAround(ReadableValues values)
    {
        var progress = new ReplayProgress();
        RecoveredData data;
        try
        {
            data = Observed(Replay(_ => values, changes: null, progress), values);
        }
        catch (StorageException) when (values.FailedReads > 0)
        {
            var failed = progress.Applier!.State.Index.Next;
            data = Replay(_ => values, changes: null, new ReplayProgress { FirstSkipped = failed });
        }

        data.Values = values;
        return data;
    }

    /// <summary>Repeats a replay that has succeeded, for the observer, which must not see a failed attempt.</summary>
    private RecoveredData Observed(RecoveredData tried, IOrderedStore store)
    {
        if (Observe() is not { } changes)
            return tried;
        tried.Dispose();
        return Replay(_ => store, changes);
    }

    private RecoveredData Replay(
        Func<string, IOrderedStore?> open,
        IChangeObserver? changes,
        ReplayProgress? progress = null
    )
    {
        var overlay = new UnwrittenFiles(files);
        var stores = new UnwrittenStores(open);
        var wal = options.Wal with
        {
            EndsAtDamageAfter = LastEntryIn(overlay, stores),
            IdentityIfLost = TryReadIdentity(),
        };
        return RecoveredData.Open(overlay, stores, options with { Wal = wal }, changes, progress ?? new());
    }

    /// <summary>
    /// Only the log has the cluster's ID. Without it, the directory's random ID gives the recovered cluster another
    /// one.
    /// </summary>
    private WalIdentity? TryReadIdentity()
    {
        try
        {
            var known = new IdentityFile(new UnwrittenFiles(files), options).Read();
            return known is null ? null : new WalIdentity(new ClusterId(known.Directory), new MemberId(known.Member));
        }
        catch (StorageException)
        {
            return null;
        }
    }

    private LogIndex LastEntryIn(UnwrittenFiles overlay, UnwrittenStores stores)
    {
        var path = StoppedMember.TryFind(overlay, stores, options);
        using var store = path is null ? null : stores.OpenForReading(path);
        return LastEntryIn(store);
    }

    private static StorageException Refusal(string fact, StorageException damage) =>
        new(StorageFailure.Corrupt, $"{fact} ({damage.Message}); {Remedies.StartAll}", damage);
}

/// <summary>Where a replay of the log ends, and how far it has got.</summary>
internal sealed class ReplayProgress
{
    /// <summary>The commands from this entry on are left out. Null: all are applied.</summary>
    public LogIndex? FirstSkipped { get; init; }

    /// <summary>Null until the store is open.</summary>
    public StateMachine.Applier? Applier { get; set; }
}
