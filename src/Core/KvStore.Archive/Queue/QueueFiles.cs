using System.Globalization;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// The directory of a member's queue. Each file has consecutive changes, and is named by the log index of the first.
/// </summary>
public sealed record QueueDirectory(IFileSystem Files, string Path)
{
    private const int NameDigits = 20;
    private const string HistoryPrefix = "history-";
    private const string UrlNotePrefix = "place-";

    internal string Parent => Path[..Path.LastIndexOf('/')];

    public static QueueDirectory Of(IFileSystem files, Node.NodeOptions member) =>
        new(files, member.MemberDirectory + "/archive-queue");

    internal string PathOf(LogIndex first) => string.Create(CultureInfo.InvariantCulture, $"{Path}/{first.Value:d20}");

    /// <summary>
    /// The paths of the queues of earlier histories (archive folders) that still wait for their upload.
    /// </summary>
    public List<string> InheritedPaths() =>
        InheritedQueue.Beside(this).ConvertAll(static queue => queue.Directory.Path);

    /// <summary>The files that begin at or before a log index, oldest first. The last may have later changes.</summary>
    internal List<QueueFile> FilesUpTo(LogIndex last)
    {
        var found = new List<QueueFile>();
        foreach (var name in Files.List(Path))
        {
            var isNumber = ulong.TryParse(name, NumberStyles.None, CultureInfo.InvariantCulture, out var number);
            var first = new LogIndex(number);
            if (!isNumber || first == LogIndex.Zero || first > last || name.Length != NameDigits)
                continue;
            if (found.Count > 0)
                found[^1] = found[^1] with { Last = first.Previous };
            using var file = Files.OpenForReading(PathOf(first));
            found.Add(new QueueFile(first, last, file.Length));
        }

        return found;
    }

    /// <summary>The last change before the file's end or its first damage; all zeros if there is none.</summary>
    internal ChangePoint LastChangeIn(QueueFile file)
    {
        using var reader = new QueueReader(this);
        ChangePoint last = default;
        for (var offset = 0L; reader.HeadAt(file, offset) is { } change; offset += change.Bytes)
            last = change.Point;
        return last;
    }

    /// <summary>
    /// Records in an empty marker file which history (archive folder) the queue's changes belong to. Zero means that
    /// they must not be archived.
    /// </summary>
    internal void NoteHistory(ulong history)
    {
        var own = HistoryPrefix + ArchiveNames.Folder(history);
        var noted = NamesWith(HistoryPrefix);
        if (noted is [var only] && only == own)
            return;
        foreach (var name in noted)
            Files.Delete($"{Path}/{name}");
        Files.Create($"{Path}/{own}").Dispose();
        Sync([]);
    }

    /// <summary>
    /// The history (archive folder) that the queue's changes belong to; zero if that is unknown, or if they must not be
    /// archived. Queues of releases up to 0.2.1215 lack it. Then it is <paramref name="stored"/>, the history that the
    /// member's store names, or else the only history that this member is known to have archived to.
    /// </summary>
    internal ulong HistoryOfChanges(ulong stored)
    {
        if (NamesWith(HistoryPrefix) is [var noted, ..])
            return ArchiveNames.Hex(noted[HistoryPrefix.Length..]);
        if (stored != 0)
            return stored;
        var histories = NamesWith(UrlNotePrefix).ConvertAll(static name => ArchiveNames.Hex(name.Split('-')[1]));
        return histories is [var first, ..] && histories[^1] == first ? first : 0;
    }

    internal bool HasUrlNote(HistoryNote note) => Files.Exists(PathOf(note));

    /// <summary>
    /// Creates an empty marker file, which records that a history (archive folder) has segments at an archive URL.
    /// </summary>
    internal void TryAddUrlNote(HistoryNote note)
    {
        try
        {
            Files.Create(PathOf(note)).Dispose();
            Sync([]);
        }
        catch (StorageException)
        {
            // Ignore the failure: archiving must go on if the queue's disk fails, and the member's store records the
            // same fact as the marker file.
        }
    }

    /// <summary>Syncs those of the files that still exist, and the directory. Any thread.</summary>
    internal void Sync(List<QueueFile> files)
    {
        foreach (var path in files.ConvertAll(file => PathOf(file.First)))
        {
            using var file = Files.Exists(path) ? Files.Open(path) : null;
            file?.Sync();
        }

        Files.SyncDirectory(Path);
        Files.SyncDirectory(Parent);
    }

    private List<string> NamesWith(string prefix) =>
        new List<string>(Files.List(Path)).FindAll(name => name.StartsWith(prefix, StringComparison.Ordinal));

    private string PathOf(HistoryNote note) => $"{Path}/{UrlNotePrefix}{note.History:x16}-{note.Id:x16}";
}

/// <summary>
/// A queue file with the changes from log index <paramref name="First"/> up to at most <paramref name="Last"/>. Later
/// files have higher indexes. <paramref name="Length"/> bytes are known to be written.
/// </summary>
internal readonly record struct QueueFile(LogIndex First, LogIndex Last, long Length);

/// <summary>Appends to the files of a queue, and removes them. One thread.</summary>
/// <remarks>After a failure, the next change begins a new file. So only the end of a file can be torn.</remarks>
internal sealed class QueueFiles(QueueDirectory directory) : IDisposable
{
    private readonly List<QueueFile> _all = [];
    private IFile? _open;

    /// <summary>The first file that may have unsynced bytes; null if all are synced.</summary>
    private LogIndex? _unsyncedFrom;

    /// <summary>The queue's files, oldest first.</summary>
    public IReadOnlyList<QueueFile> All => _all;

    public long Bytes { get; private set; }

    /// <summary>
    /// The last change that the files had before <see cref="Load"/>. The member had applied it, so it is committed.
    /// </summary>
    public LogIndex LastBeforeLoad { get; private set; }

    public bool IsSynced => _unsyncedFrom is null;

    /// <summary>The length of the file that the next change goes to.</summary>
    public long OpenBytes => _open is null ? 0 : _all[^1].Length;

    /// <summary>
    /// Loads the queue's files from before the restart, without the changes after <paramref name="applied"/>: the
    /// member will apply those again.
    /// </summary>
    public void Load(LogIndex applied)
    {
        _all.Clear();
        directory.Files.CreateDirectory(directory.Path);
        var found = directory.FilesUpTo(new LogIndex(ulong.MaxValue));
        if (found is [.., var newest])
            LastBeforeLoad = LogIndex.Max(LastBeforeLoad, directory.LastChangeIn(newest).Index);
        foreach (var file in found)
        {
            if (file.First > applied)
                directory.Files.Delete(directory.PathOf(file.First));
            else
                _all.Add(file with { Last = LogIndex.Min(file.Last, applied) });
        }

        if (_all.Count > 0)
            _all[^1] = CutAfter(_all[^1], applied);
        Bytes = 0;
        foreach (var file in _all)
            Bytes += file.Length;
        // Treat all files as unsynced, because the previous process may have been killed.
        _unsyncedFrom = _all.Count > 0 ? _all[0].First : null;
    }

    /// <summary>
    /// Appends the changes from <paramref name="first"/> to <paramref name="last"/>. Their bytes come in two spans,
    /// because the ring wraps around.
    /// </summary>
    public void Append(LogIndex first, LogIndex last, ReadOnlySpan<byte> start, ReadOnlySpan<byte> rest)
    {
        var isNew = _open is null;
        var file = isNew ? new QueueFile(first, last, 0) : _all[^1];
        try
        {
            _open ??= directory.Files.Create(directory.PathOf(first));
            _open.WriteAt(file.Length, start);
            if (!rest.IsEmpty)
                _open.WriteAt(file.Length + start.Length, rest);
        }
        catch (StorageException)
        {
            // Readers ignore the partial write, which lies beyond the known length. The changes are written again, to a
            // new file.
            Close();
            throw;
        }

        if (!isNew)
            Forget(_all.Count - 1);
        Add(file with { Last = last, Length = file.Length + start.Length + rest.Length });
    }

    /// <summary>Adds the file of a <see cref="LargeChange"/> to the queue.</summary>
    public void Adopt(in QueuedChange change)
    {
        Close();
        Add(new QueueFile(change.Point.Index, change.Point.Index, change.Bytes));
    }

    public void Close()
    {
        _open?.Dispose();
        _open = null;
    }

    public void RemoveAt(int slot)
    {
        if (slot == _all.Count - 1)
            Close();
        if (directory.PathOf(_all[slot].First) is var path && directory.Files.Exists(path))
            directory.Files.Delete(path);
        Forget(slot);
    }

    /// <summary>Returns the files that the caller must pass to <see cref="QueueDirectory.Sync"/>.</summary>
    public List<QueueFile> TakeUnsynced()
    {
        var unsynced = _all.FindAll(file => file.First >= _unsyncedFrom);
        _unsyncedFrom = null;
        return unsynced;
    }

    public void Dispose() => Close();

    private void Add(QueueFile file)
    {
        Check.That(
            file.First <= file.Last && (_all.Count == 0 || _all[^1].Last < file.First),
            "the files of a queue have rising indexes"
        );
        _all.Add(file);
        Bytes += file.Length;
        _unsyncedFrom ??= file.First;
    }

    private void Forget(int slot)
    {
        Bytes -= _all[slot].Length;
        _all.RemoveAt(slot);
    }

    /// <summary>
    /// Truncates the last file after the applied index. That must be durable, because a different entry may get the
    /// index of a removed change.
    /// </summary>
    private QueueFile CutAfter(QueueFile last, LogIndex applied)
    {
        var length = 0L;
        using (var reader = new QueueReader(directory))
        {
            while (reader.HeadAt(last, length) is { } change && change.Point.Index <= applied)
                length += change.Bytes;
        }

        if (length < last.Length)
        {
            using var file = directory.Files.Open(directory.PathOf(last.First));
            file.Truncate(length);
            file.Sync();
        }

        directory.Files.SyncDirectory(directory.Path);
        return last with { Length = length };
    }
}
