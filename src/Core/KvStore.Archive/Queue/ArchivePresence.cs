using KvStore.Platform;

namespace KvStore.Archive;

/// <summary>
/// Remembers across restarts that the cluster has already archived to the configured URL. An empty directory there is
/// then a missing mount, and not a new archive.
/// </summary>
internal sealed class ArchivePresence(QueueDirectory directory, ulong urlHash)
{
    private volatile HistoryNote? _note;
    private HistoryNote? _storedNote;

    private static ReadOnlySpan<byte> StoreKey => "mplace"u8;

    public void Load(IOrderedStore store)
    {
        _storedNote = HistoryNote.Load(store, StoreKey);
        _note ??= _storedNote;
    }

    public void Save(StoreBatch batch)
    {
        if (_note is not { } note || note == _storedNote)
            return;
        _storedNote = note;
        note.Put(batch, StoreKey);
    }

    /// <summary>
    /// True if this history (archive folder) has had segments at this URL, even before a restart. Thread-safe.
    /// </summary>
    public bool WasArchivedHere(ulong history)
    {
        var here = new HistoryNote(history, urlHash);
        return _note == here || directory.HasUrlNote(here);
    }

    /// <summary>
    /// Records that the cluster has archived to this URL. The next batch saves that in the member's store, and
    /// snapshots pass it on. A marker file records it until the store is flushed. The writer's thread only.
    /// </summary>
    public void NoteArchivedHere(ulong history)
    {
        var here = new HistoryNote(history, urlHash);
        if (_note == here)
            return;
        _note = here;
        directory.TryAddUrlNote(here);
    }
}
