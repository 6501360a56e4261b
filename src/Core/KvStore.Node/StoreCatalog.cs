using System.Globalization;
using System.Linq;
using System.Text;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Lists the member's current store and the stores to remove. A snapshot is received into a new store next to the
/// current one. Replacing the catalog file makes the new store the current one in a single step (C10). Stores that a
/// crash leaves behind are listed in the catalog, and the next start removes them (D11).
/// </summary>
/// <remarks>
/// The file has the lines "current NAME", "discard NAME", "damaged NAME" and "log INDEX TERM" (see
/// <see cref="LogBegins"/>). The last line is "sum CRC-32C", the checksum of the preceding lines. A new file is
/// written, synced and renamed to replace the old one. While the member runs, the Background lane owns the catalog.
/// </remarks>
public sealed class StoreCatalog
{
    private const string FileName = "stores";
    private const string StoreName = "db-";
    private const string FirstStore = StoreName + "0";

    /// <summary>
    /// The suffix of an unfinished copy of a store. The copy is renamed when it is complete; a killed process may leave
    /// it behind.
    /// </summary>
    private const string UnfinishedCopy = ".tmp";

    /// <summary>The catalog lists only a few stores, so a longer file is not a catalog.</summary>
    private const int FileBytesMax = 64 * 1024;

    private readonly IFileSystem _files;
    private readonly IOrderedStoreProvider _stores;
    private readonly string _directory;
    private readonly SortedSet<string> _discard = new(StringComparer.Ordinal);
    private volatile string _current = "";
    private string? _damaged;
    private ulong _number;

    private StoreCatalog(IFileSystem files, IOrderedStoreProvider stores, string directory)
    {
        _files = files;
        _stores = stores;
        _directory = directory;
    }

    /// <summary>The path of the member's store. Any thread.</summary>
    public string Current => Path(_current);

    /// <summary>
    /// The path of the damaged store that the last repair has replaced, or null. It is kept until the next repair, or
    /// until the disk needs its room (<see cref="RepairRoom"/>).
    /// </summary>
    public string? Damaged => _damaged is null ? null : Path(_damaged);

    /// <summary>An estimate of the disk space of the member's store, which need not be open.</summary>
    public long CurrentBytes => _stores.BytesOf(Current);

    /// <summary>True if there was no catalog: the member has no store yet.</summary>
    public bool WasEmpty { get; private set; }

    /// <summary>
    /// The entry after which the log must start. It is set before the store moves past the end of the log, and cleared
    /// when the member, at startup, finds a log that matches the store. The store may be ahead of the whole log only
    /// while this is set; at any other time, that means log entries were lost.
    /// </summary>
    public (LogIndex Index, Term Term)? LogBegins { get; private set; }

    /// <summary>
    /// Gets an event for each store that could not be removed. If null, as in offline tools, a failed removal throws.
    /// </summary>
    public ITraceSink? Trace { get; set; }

    /// <summary>Reads the catalog, or creates one.</summary>
    public static StoreCatalog Open(IFileSystem files, IOrderedStoreProvider stores, string directory)
    {
        var catalog = new StoreCatalog(files, stores, directory);
        catalog.Load();
        if (catalog.WasEmpty)
            catalog.Save();
        else
            // The process that wrote the catalog may have ended before it synced the rename, so the name may not be
            // durable yet (D5).
            files.SyncDirectory(directory);
        return catalog;
    }

    /// <summary>
    /// Removes stores that earlier processes left behind. While <see cref="LogBegins"/> is set, it keeps those that are
    /// older than the current store: no start has checked that store against the log, so one of them may be needed.
    /// </summary>
    public void RemoveLeftBehind()
    {
        foreach (var name in _files.List(_directory))
        {
            if (IsUnfinishedCopy(name))
                TryRemove(Path(name), _files.DeleteDirectory);
        }

        var removed = _discard.RemoveWhere(name => !MayBeNeeded(name) && TryRemove(Path(name), _stores.Destroy));
        if (removed == 0)
            return;
        Save();
    }

    /// <summary>Removes the stores that were begun after the current one. Call this only while none is open.</summary>
    public void RemoveUnadopted()
    {
        List<string> unadopted = [.. _discard.Where(name => NumberOf(name) > NumberOf(_current))];
        foreach (var name in unadopted)
            Discard(Path(name));
    }

    /// <summary>The path of the catalog file. If it does not exist, no member has ever run here.</summary>
    public static string FileOf(string directory) => directory + "/" + FileName;

    /// <summary>The path of the member's store, or null if there is no catalog. Changes nothing.</summary>
    public static string? Find(IFileSystem files, IOrderedStoreProvider stores, string directory) =>
        Read(files, stores, directory) is { WasEmpty: false } catalog ? catalog.Current : null;

    /// <summary>Reads the catalog, only to look at it. Unlike <see cref="Open"/>, this changes nothing.</summary>
    public static StoreCatalog Read(IFileSystem files, IOrderedStoreProvider stores, string directory)
    {
        var catalog = new StoreCatalog(files, stores, directory);
        catalog.Load();
        return catalog;
    }

    /// <summary>
    /// Returns a path for a new store, at which nothing lies. The store is marked for removal until it is adopted.
    /// </summary>
    /// <exception cref="StorageException">The catalog could not be written.</exception>
    public string Begin()
    {
        var name = NextFreeName();
        _discard.Add(name);
        try
        {
            Save();
        }
        catch (StorageException)
        {
            _discard.Remove(name);
            throw;
        }

        return Path(name);
    }

    /// <summary>Creates and opens a store, either empty or as a copy of another.</summary>
    /// <exception cref="StorageException">The store was not created, and its files were discarded.</exception>
    public (string Path, IOrderedStore Store) BeginStore(IOrderedStore? copied = null)
    {
        var path = Begin();
        try
        {
            copied?.Checkpoint(path);
            return (path, _stores.OpenLike(path, Current));
        }
        catch (StorageException)
        {
            Discard(path);
            throw;
        }
    }

    /// <summary>
    /// Copies a store into a new one; null if that fails. A member can do without a copy, and a fault of its own store
    /// shows when that store is read or written.
    /// </summary>
    public (string Path, IOrderedStore Store)? TryCopy(IOrderedStore store, out StorageException? failure)
    {
        failure = null;
        try
        {
            return BeginStore(store);
        }
        catch (StorageException failed)
        {
            failure = failed;
            return null;
        }
    }

    /// <summary>
    /// Makes the store at this path the member's store, durably, and marks the old one for removal. If the store does
    /// not come from this member's log, <paramref name="logBegins"/> is the entry after which the log must start. With
    /// <paramref name="keepsOld"/>, the catalog forgets the old store instead, and so never removes it.
    /// </summary>
    public void Adopt(string path, (LogIndex Index, Term Term)? logBegins = null, bool keepsOld = false)
    {
        var name = path[(_directory.Length + 1)..];
        Check.That(_discard.Remove(name), "only a store that this catalog created is adopted");
        if (!keepsOld)
            _discard.Add(_current);
        _current = name;
        LogBegins = logBegins ?? LogBegins;
        Save();
    }

    /// <summary>As <see cref="Adopt"/>, but keeps the old store as <see cref="Damaged"/>.</summary>
    public void ReplaceDamaged(string path, (LogIndex Index, Term Term) logBegins)
    {
        if (_damaged is not null)
            _discard.Add(_damaged);
        _damaged = _current;
        Adopt(path, logBegins, keepsOld: true);
    }

    public void DiscardDamaged()
    {
        var path = Damaged!;
        _discard.Add(_damaged!);
        _damaged = null;
        Discard(path);
        Trace?.Emit(new TraceEvent(TraceKind.DamagedStoreRemoved, Detail: path));
    }

    /// <summary>
    /// Records that the log must start after this entry. Call this before the store moves past the end of the log.
    /// </summary>
    public void BeginLog(LogIndex index, Term term)
    {
        LogBegins = (index, term);
        Save();
    }

    /// <summary>
    /// Clears <see cref="LogBegins"/>. Call this when the log is known to contain the store's last entry, or to start
    /// after it.
    /// </summary>
    public void LogHasBegun()
    {
        if (LogBegins is null)
            return;
        LogBegins = null;
        Save();
    }

    /// <summary>Removes a closed store that is not the member's current one.</summary>
    public void Discard(string path)
    {
        Check.That(path != Current, "the member's store is never removed");
        if (!TryRemove(path, _stores.Destroy))
            return;
        _discard.Remove(path[(_directory.Length + 1)..]);
        try
        {
            Save();
        }
        catch (StorageException)
        {
            // The file still lists the removed store, which does no harm.
        }
    }

    /// <summary>
    /// Passes over the folders that the catalog does not list, such as those that a copy of a running member's
    /// directory has kept. A new store must not mix with their records (DAMAGE-6), and they may be somebody's data.
    /// </summary>
    private string NextFreeName()
    {
        while (true)
        {
            _number++;
            var name = string.Create(CultureInfo.InvariantCulture, $"{StoreName}{_number}");
            if (!_files.Exists(Path(name)))
                return name;
            Trace?.Emit(new TraceEvent(TraceKind.StoreUnlisted, Detail: Path(name)));
        }
    }

    /// <summary>A store that cannot be removed only takes space. The next start tries again.</summary>
    private bool TryRemove(string path, Action<string> remove)
    {
        try
        {
            remove(path);
            return true;
        }
        catch (StorageException failed) when (Trace is not null)
        {
            Trace.Emit(new TraceEvent(TraceKind.StoreLeftBehind, Detail: $"{path}: {failed.Message}"));
            return false;
        }
    }

    private bool MayBeNeeded(string name) => LogBegins is not null && NumberOf(name) < NumberOf(_current);

    private static ulong NumberOf(string name) =>
        ulong.TryParse(name.AsSpan(StoreName.Length), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : 0;

    private string Path(string name) => _directory + "/" + name;

    private static bool IsUnfinishedCopy(string name) =>
        name.StartsWith(StoreName, StringComparison.Ordinal)
        && name.EndsWith(UnfinishedCopy, StringComparison.Ordinal)
        && ulong.TryParse(
            name.AsSpan(StoreName.Length..^UnfinishedCopy.Length),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out _
        );

    private void Load()
    {
        if (!_files.Exists(Path(FileName)))
        {
            WasEmpty = true;
            _current = FirstStore;
            return;
        }

        foreach (var line in ReadLines())
        {
            var space = line.IndexOf(' ', StringComparison.Ordinal);
            var name = line[(space + 1)..];
            if (line[..space] == "log")
            {
                LogBegins = ParseLogBegins(name);
                continue;
            }

            if (line[..space] == "current")
                _current = name;
            else if (line[..space] == "damaged")
                _damaged = name;
            else
                _discard.Add(name);
            _number = Math.Max(_number, NumberOf(name));
        }
    }

    private static (LogIndex Index, Term Term) ParseLogBegins(string text)
    {
        var space = text.IndexOf(' ', StringComparison.Ordinal);
        return (new LogIndex(Number(text.AsSpan(0, space))), new Term(Number(text.AsSpan(space + 1))));

        static ulong Number(ReadOnlySpan<char> digits) =>
            ulong.Parse(digits, NumberStyles.None, CultureInfo.InvariantCulture);
    }

    private string[] ReadLines()
    {
        using var file = _files.Open(Path(FileName));
        var bytes = new byte[Math.Min(file.Length, FileBytesMax)];
        var read = file.ReadAt(0, bytes);
        var text = Encoding.ASCII.GetString(bytes, 0, read);
        var end = text.IndexOf("sum ", StringComparison.Ordinal);
        if (end < 0 || text[end..] != SumLine(text[..end]))
            throw new StorageException(
                StorageFailure.Corrupt,
                Path(FileName) + ": the catalog of stores is damaged: its checksum does not match"
            );
        return text[..end].Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private void Save()
    {
        var text = new StringBuilder().Append("current ").Append(_current).Append('\n');
        foreach (var name in _discard)
            text.Append("discard ").Append(name).Append('\n');
        if (_damaged is not null)
            text.Append("damaged ").Append(_damaged).Append('\n');
        if (LogBegins is { } begins)
            text.Append(CultureInfo.InvariantCulture, $"log {begins.Index.Value} {begins.Term.Value}\n");
        text.Append(SumLine(text.ToString()));
        var path = Path(FileName);
        using (var file = _files.Create(path + ".new"))
        {
            file.WriteAt(0, Encoding.ASCII.GetBytes(text.ToString()));
            file.Sync();
        }

        _files.Rename(path + ".new", path);
        _files.SyncDirectory(_directory);
    }

    private static string SumLine(string lines) =>
        string.Create(CultureInfo.InvariantCulture, $"sum {Crc32C.Of(Encoding.ASCII.GetBytes(lines)):x8}\n");
}
