using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Wal;

namespace KvStore.Node;

/// <summary>A member's log, and its contents as the start found them.</summary>
internal sealed record OpenedLog(WriteAheadLog Log, WalRecovery Recovered)
{
    public bool IsBlank =>
        Recovered.Entries.Count == 0 && Recovered.Start.Index == LogIndex.Zero && Recovered.HardState == default;

    /// <inheritdoc cref="WriteAheadLog.Read"/>
    public static OpenedLog Read(IFileSystem files, NodeOptions options, ITraceSink trace, IDisposable? held)
    {
        // With --force-new-cluster and in a recovery, the operator accepts lost entries.
        var wal = options.Wal with { AcceptsLostEnd = options.ForcesNewCluster, SkipsOldDamage = true };
        try
        {
            var log = WriteAheadLog.Read(files, options.WalDirectory, wal, trace, held, out var recovered);
            return new OpenedLog(log, WithoutTornFirstWrite(recovered));
        }
        catch (StorageException failed) when (failed.Failure == StorageFailure.Io)
        {
            throw WithAdvice(failed);
        }
    }

    /// <summary>Adds the way out to an error of the log's disk.</summary>
    public static StorageException WithAdvice(StorageException failed) =>
        failed.Failure == StorageFailure.Io
            ? new StorageException(failed.Failure, $"{failed.Message}; repair the disk, or {Remedies.Rejoin}", failed)
            : failed;

    /// <summary>True if the log contains this entry, which must not precede the recovered start.</summary>
    public bool Reaches(LogIndex index, Term term)
    {
        if (index == Recovered.Start.Index)
            return index == LogIndex.Zero || term == Recovered.Start.Term;
        var offset = index - Recovered.Start.Index - 1;
        return offset < (ulong)Recovered.Entries.Count && Recovered.Entries[(int)offset].Term == term;
    }

    /// <summary>
    /// Drops the entries of the founding term (term 1, before any election) if nothing is committed. They come from a
    /// torn first write: either of the entries that add the founding members (the same write commits those), or of a
    /// first append. No other member knows of them. If they stayed, this member could become the only voter of a
    /// membership that never existed. Every elected leader has a higher term.
    /// </summary>
    private static WalRecovery WithoutTornFirstWrite(WalRecovery recovered)
    {
        var isTorn =
            recovered.Start.Index == LogIndex.Zero
            && recovered.HardState.Term <= FoundingLog.Term
            && recovered.HardState.Commit == LogIndex.Zero;
        return isTorn ? recovered with { HardState = default, Entries = [] } : recovered;
    }

    /// <summary>True if the log neither has this entry, nor starts after it.</summary>
    public bool Lacks((LogIndex Index, Term Term) entry) =>
        entry.Index >= Recovered.Start.Index && !Reaches(entry.Index, entry.Term);
}
