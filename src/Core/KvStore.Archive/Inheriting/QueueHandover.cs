using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Carries the changes that wait for the archive from a stopped member's data to the data that replaces it, as
/// inherited queues (<see cref="InheritedQueue"/>). The member uploads them when it runs again. The old data stays
/// unchanged.
/// </summary>
/// <param name="files">The member's disk.</param>
/// <param name="old">The member's directories.</param>
public sealed class QueueHandover(IFileSystem files, NodeOptions old)
{
    private const int CopyBytes = 1 << 20;

    private readonly QueueDirectory _queue = QueueDirectory.Of(files, old);
    private ReplayedChanges? _replayed;

    /// <summary>Creates a hard link to a file under a new name. If it returns false, the file is copied.</summary>
    public Func<string, string, bool> TryLink { get; init; } = static (_, _) => false;

    /// <summary>
    /// Returns the observer for <see cref="RecoveredData.Open"/>, which collects the changes that only the member's log
    /// has. It writes them into <paramref name="copy"/>. Null if the member ran without an archive.
    /// </summary>
    public IChangeObserver? ObserveReplay(NodeOptions copy, Func<DateTime> wallClock) =>
        _replayed = files.Exists(_queue.Path) ? new ReplayedChanges(QueueDirectory.Of(files, copy), wallClock) : null;

    /// <summary>
    /// Records the origin of <paramref name="store"/>, which was filled from the member's data: it continues that
    /// member's history (archive folder) after the member's last revision.
    /// </summary>
    public void MarkAsContinued(IOrderedStore store, RecoveredData data)
    {
        var former = ArchiveLineage.Load(data.Store);
        // After a crash, the store may not have flushed the ID of its history yet.
        if (_queue.HistoryOfChanges(former.History) is > 0 and var history)
            former = former.ContinuedAs(history, data.Revision);
        var batch = new StoreBatch();
        former.ContinuedAs(history: 0, data.Revision).Put(batch);
        store.Write(batch);
    }

    /// <summary>
    /// Puts the waiting changes into the member directory of <paramref name="replacement"/>, durably. False if the
    /// member had no queue.
    /// </summary>
    /// <exception cref="StorageException">
    /// The disk has failed or is full. No inherited queue is left behind.
    /// </exception>
    public bool CarryTo(NodeOptions replacement)
    {
        var target = QueueDirectory.Of(files, replacement);
        try
        {
            var hasCarried = false;
            foreach (var queue in Waiting())
                hasCarried |= Carry(queue, target);
            return hasCarried;
        }
        catch (StorageException)
        {
            foreach (var carried in InheritedQueue.Beside(target))
                files.DeleteDirectory(carried.Directory.Path);
            throw;
        }
    }

    /// <summary>
    /// The highest revision of a history (archive folder) in the member's queues; zero if they have none. The member's
    /// log may reach further.
    /// </summary>
    /// <exception cref="StorageException">The disk has failed.</exception>
    public Revision HighestRevision(ulong history)
    {
        var highest = Revision.Zero;
        foreach (var queue in Waiting().FindAll(queue => queue.History == history))
        {
            // A crash may have left the newest files empty.
            var queued = queue.Directory.FilesUpTo(queue.Committed);
            var last = Revision.Zero;
            for (var slot = queued.Count - 1; slot >= 0 && last == Revision.Zero; slot--)
                last = queue.Directory.LastChangeIn(queued[slot]).Revision;
            highest = last > highest ? last : highest;
        }

        return highest;
    }

    private List<InheritedQueue> Waiting()
    {
        var queues = InheritedQueue.Beside(_queue);
        var history = _queue.HistoryOfChanges(_replayed?.StoredHistory ?? 0);
        if (history == 0 || files.Exists(old.DiffersMarker))
            return queues;
        queues.Add(new InheritedQueue(_queue, history, InheritedQueue.AllCommitted));
        if (_replayed is not null)
            queues.Add(_replayed.Finish(history));
        return queues;
    }

    private bool Carry(InheritedQueue queue, QueueDirectory own)
    {
        var carried = queue.Directory.FilesUpTo(queue.Committed);
        if (carried.Count == 0)
            return false;
        var target = InheritedQueue.NewBeside(own, queue.History, queue.Committed);
        files.CreateDirectory(target.Path);
        foreach (var file in carried)
        {
            var from = queue.Directory.PathOf(file.First);
            var to = target.PathOf(file.First);
            if (!TryLink(from, to))
                Copy(from, to);
        }

        target.Sync(carried);
        return true;
    }

    private void Copy(string from, string to)
    {
        using var source = files.OpenForReading(from);
        using var target = files.Create(to);
        var buffer = new byte[Math.Clamp(source.Length, 1, CopyBytes)];
        for (var offset = 0L; source.ReadAt(offset, buffer) is > 0 and var length; offset += length)
            target.WriteAt(offset, buffer.AsSpan(0, length));
    }
}
