using System.Threading;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// What a member knows of damage in its store (DAMAGE.md). A failed read raises a suspicion, and the
/// <see cref="StoreScrub"/> confirms it, or clears it when it can read all of the store. The knowledge also ends when
/// another store replaces the damaged one. Any thread.
/// </summary>
public sealed class KnownDamage
{
    private volatile Owner? _owner;
    private Finding? _finding;
    private bool _needsPass;
    private volatile bool _wasScrubbed;

    /// <summary>Called by the Background lane when <see cref="IsConfirmed"/> becomes true.</summary>
    public Action? OnConfirmed
    {
        get => Volatile.Read(ref field);
        set => Interlocked.Exchange(ref field, value);
    }

    /// <summary>A failure of the member's present store, or null if no damage is known or suspected.</summary>
    public string? Cause => Present?.Cause;

    /// <inheritdoc cref="RepairRules.IsDamaged"/>
    public bool IsConfirmed => Present is { } finding && RepairRules.IsDamaged(finding.FailedReadings);

    /// <summary>
    /// The last damage that this run of the member has found in its log, or null. It stays after the damaged records
    /// are gone, because the disk is still the same.
    /// </summary>
    public string? InLog
    {
        get => Volatile.Read(ref field);
        internal set => Volatile.Write(ref field, value);
    }

    /// <summary>True once a pass of the scrub has ended.</summary>
    public bool WasScrubbed => _wasScrubbed;

    /// <summary>True if the scrub has yet to begin a pass that looks for the cause of a failure.</summary>
    internal bool NeedsPass => Volatile.Read(ref _needsPass);

    private Finding? Present =>
        Volatile.Read(ref _finding) is { } finding && finding.Store == _owner!.Catalog.Current ? finding : null;

    /// <summary>The stores call this before their reader gets the exception.</summary>
    public void OnReadFailed(string directory, StorageException failed)
    {
        // A start has no catalog yet, and reports its own failure.
        if (_owner is not { } owner || !failed.MayBeDamage)
            return;
        // Ask first, so that a pass that is just ending cannot clear the new suspicion.
        AskForPass();
        // A copy may share its files with the member's store, so only the scrub shows whether that store is sound.
        if (directory == owner.Catalog.Current)
            TrySuspect(directory, failed);
        else if (Cause is null)
            owner.Trace.Emit(new TraceEvent(TraceKind.StoreCopyUnreadable, Detail: failed.Message));
    }

    /// <summary>Makes the scrub read all of the store at once.</summary>
    public void AskForPass() => Volatile.Write(ref _needsPass, true);

    /// <summary>Call this once, before the lanes start.</summary>
    internal void Attach(StoreCatalog catalog, ITraceSink trace) => _owner = new Owner(catalog, trace);

    internal bool TryBeginPass() => Interlocked.Exchange(ref _needsPass, false);

    /// <summary>Returns how often the scrub has now failed since the suspicion arose. Background lane only.</summary>
    internal int OnScrubFailed(string store, StorageException failed)
    {
        if (TrySuspect(store, failed))
            return 0;
        var wasConfirmed = IsConfirmed;
        var readings = Volatile.Read(ref _finding)!.FailedReadings + 1;
        Volatile.Write(ref _finding, new Finding(store, failed.Message, readings));
        if (wasConfirmed || !IsConfirmed)
            return readings;
        _owner!.Trace.Emit(new TraceEvent(TraceKind.StoreDamaged, Detail: failed.Message));
        OnConfirmed?.Invoke();
        return readings;
    }

    /// <summary>
    /// Forgets a failure that has passed, such as an error of a network volume. True if there was one.
    /// </summary>
    internal bool OnScrubbed()
    {
        _wasScrubbed = true;
        // A read that has failed meanwhile may have met damage behind the scrub, so it gets a pass of its own.
        if (Cause is null || NeedsPass)
            return false;
        Volatile.Write(ref _finding, null);
        return true;
    }

    /// <summary>
    /// False if the store is suspected already. Of many threads that meet damage, the first reports it.
    /// </summary>
    private bool TrySuspect(string store, StorageException failed)
    {
        var earlier = Volatile.Read(ref _finding);
        if (earlier?.Store == store)
            return false;
        var found = new Finding(store, failed.Message, FailedReadings: 0);
        if (!ReferenceEquals(Interlocked.CompareExchange(ref _finding, found, earlier), earlier))
            return false;
        _owner!.Trace.Emit(new TraceEvent(TraceKind.StoreReadFailed, Detail: failed.Message));
        return true;
    }

    private sealed record Owner(StoreCatalog Catalog, ITraceSink Trace);

    private sealed record Finding(string Store, string Cause, int FailedReadings);
}
