using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// What a member knows of damage in its store (DAMAGE.md). Failed reads and the <see cref="StoreScrub"/> report here.
/// The knowledge ends when another store replaces the damaged one, or when the scrub can read all of the store again.
/// Any thread.
/// </summary>
public sealed class KnownDamage
{
    private volatile Owner? _owner;
    private Finding? _finding;
    private bool _needsCheck;

    /// <summary>
    /// Called when <see cref="NeedsRepair"/> becomes true, on the thread that has noticed the damage.
    /// </summary>
    public Action? OnFound
    {
        get => Volatile.Read(ref field);
        set => Interlocked.Exchange(ref field, value);
    }

    /// <summary>A failure of the member's present store, or null if no damage is known.</summary>
    public string? Cause => Present?.Cause;

    /// <summary>False after a single error of the disk, which may pass, until the scrub has failed, too.</summary>
    public bool NeedsRepair => Present is { IsCertain: true };

    /// <summary>True if a read has failed, and the scrub has not yet begun to look for the cause.</summary>
    internal bool NeedsCheck => Volatile.Read(ref _needsCheck);

    private Finding? Present =>
        Volatile.Read(ref _finding) is { } finding && finding.Store == _owner!.Catalog.Current ? finding : null;

    /// <summary>The stores call this before their reader gets the exception.</summary>
    public void OnReadFailed(string directory, StorageException failed)
    {
        // A start has no catalog yet, and reports its own failure.
        if (_owner is not { } owner || !failed.MayBeDamage)
            return;
        // A copy may share its files with the member's store, so only a check shows whether that store is sound.
        if (directory == owner.Catalog.Current)
            Record(directory, failed, isOfScrub: false);
        else if (Cause is null)
            owner.Trace.Emit(new TraceEvent(TraceKind.StoreCopyUnreadable, Detail: failed.Message));
        Volatile.Write(ref _needsCheck, true);
    }

    /// <summary>
    /// If the store's damage has ended this lane, returns the failure to report. The member then cannot apply its log
    /// until it has another store. Null for all other causes.
    /// </summary>
    public StorageException? Explain(string lane, Exception exception)
    {
        var writesStore = lane is "apply" or "background";
        if (!writesStore || exception is not StorageException { MayBeDamage: true } || Cause is null)
            return null;
        var message = $"the log cannot be applied to the damaged store: {exception.Message}";
        return new StorageException(StorageFailure.Corrupt, message, exception) { IsStoreDamage = true };
    }

    /// <summary>Call this once, before the lanes start.</summary>
    internal void Attach(StoreCatalog catalog, ITraceSink trace) => _owner = new Owner(catalog, trace);

    internal bool TryBeginCheck() => Interlocked.Exchange(ref _needsCheck, false);

    internal void Record(string store, StorageException failed, bool isOfScrub)
    {
        var earlier = Volatile.Read(ref _finding);
        var isRepeated = earlier?.Store == store;
        var isCertain = failed.Failure != StorageFailure.Io || (isOfScrub && isRepeated);
        if (isRepeated && (earlier!.IsCertain || !isCertain))
            return;
        // Many threads may meet the same damage. Only the first one reports it.
        var found = new Finding(store, failed.Message, isCertain);
        if (!ReferenceEquals(Interlocked.CompareExchange(ref _finding, found, earlier), earlier))
            return;
        if (!isRepeated)
            _owner!.Trace.Emit(new TraceEvent(TraceKind.StoreDamaged, Detail: failed.Message));
        if (isCertain)
            OnFound?.Invoke();
    }

    /// <summary>Forgets a failure that has passed, such as an error of a network volume.</summary>
    internal void Clear() => Volatile.Write(ref _finding, null);

    private sealed record Owner(StoreCatalog Catalog, ITraceSink Trace);

    private sealed record Finding(string Store, string Cause, bool IsCertain);
}
