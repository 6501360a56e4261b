using System.Security.Cryptography;
using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Wal;

namespace KvStore.Ctl;

/// <summary>Marks the files of a restore to a new data directory, and removes them if it did not finish.</summary>
/// <remarks>
/// Before it writes any data, a restore creates two empty files with the same random name:
/// <code>
/// DATA/unfinished-restore-ID
/// LOG.part/unfinished-restore-ID
/// </code>
/// Renaming LOG.part completes the restore. So while both markers are in these places, no member has run on the store
/// in DATA. One marker alone proves nothing about the store, because the log may be on another disk.
/// </remarks>
internal sealed class RestoreLeftovers(NodeOptions member)
{
    private const string MarkerPrefix = "unfinished-restore-";
    private const int MarkerDigits = 16;

    /// <summary>The folder of a restore's store, relative to the data directory.</summary>
    private const string Store = "member/snap/db-1/";

    /// <summary>The other files that a restore writes, and those of a start that it has refused.</summary>
    private static readonly string[] _besideStore =
    [
        "member/snap/stores",
        "member/snap/stores.new",
        "member/forced",
        "member/last-run",
        "member/last-crash",
    ];

    private readonly OsFileSystem _files = new();

    public string UnfinishedLog => member.WalDirectory + MemberData.UnfinishedLog;

    public string StoreLock => $"{member.DataDirectory}/{Store}LOCK";

    /// <summary>Whether the directories look like those of an unfinished restore.</summary>
    public bool Exist =>
        Path.Exists(UnfinishedLog)
        || (MarkersIn(member.DataDirectory).Count > 0 && !WriteAheadLog.Exists(_files, member.WalDirectory));

    /// <summary>Whether the directories hold nothing but the files of an unfinished restore.</summary>
    public bool AreRemovable => Exist && !File.Exists(UnfinishedLog) && AreOwn(Find());

    /// <summary>The rule for deleting. Empty directories do not count, because they hold no data.</summary>
    public static bool AreOwn(RestoreFiles found)
    {
        var marker = found.UnfinishedLog.Find(IsMarker);
        var isLogOwn = marker is not null || found.UnfinishedLog.Count == 0;
        var isStoreOwn = marker is not null && found.Data.Contains(marker);
        return isLogOwn && found.Log.TrueForAll(static name => name == "LOCK") && found.Data.TrueForAll(IsExpected);

        bool IsExpected(string name) =>
            IsMarker(name)
            || name == IdentityFile.NameWithoutLog
            || (isStoreOwn && (name.StartsWith(Store, StringComparison.Ordinal) || _besideStore.Contains(name)));
    }

    /// <summary>Creates the markers and the directory of the unfinished log, durably.</summary>
    public void Mark()
    {
        var marker = MarkerPrefix + RandomNumberGenerator.GetHexString(MarkerDigits, lowercase: true);
        _files.Create($"{member.DataDirectory}/{marker}").Dispose();
        _files.SyncDirectory(member.DataDirectory);
        _files.CreateDirectory(member.MemberDirectory);
        _files.CreateDirectory(UnfinishedLog);
        _files.Create($"{UnfinishedLog}/{marker}").Dispose();
        _files.SyncDirectory(UnfinishedLog);
        FileNames.Sync(UnfinishedLog);
    }

    /// <summary>Deletes the markers of a restore that is complete.</summary>
    public void Unmark()
    {
        DeleteMarkers(member.WalDirectory);
        DeleteMarkers(member.DataDirectory);
    }

    /// <summary>
    /// Call this only if <see cref="AreRemovable"/>. The markers go last, so that a removal that is killed can be
    /// repeated.
    /// </summary>
    public void Remove()
    {
        _files.DeleteDirectory(member.StoreDirectory);
        _files.DeleteDirectory(member.WalDirectory);
        foreach (var name in _besideStore)
            _files.Delete($"{member.DataDirectory}/{name}");
        foreach (var name in FilesIn(UnfinishedLog).Where(static name => !IsMarker(name)))
            _files.Delete($"{UnfinishedLog}/{name}");
        _files.DeleteDirectory(UnfinishedLog);
        _files.DeleteDirectory(member.MemberDirectory);
        DeleteMarkers(member.DataDirectory);
    }

    private static bool IsMarker(string name) =>
        name.Length == MarkerPrefix.Length + MarkerDigits && name.StartsWith(MarkerPrefix, StringComparison.Ordinal);

    private static List<string> FilesIn(string directory)
    {
        if (!Directory.Exists(directory))
            return [];
        var paths = Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories);
        return [.. paths.Select(path => Path.GetRelativePath(directory, path))];
    }

    private RestoreFiles Find()
    {
        var data = FilesIn(member.DataDirectory);
        data.RemoveAll(name => IsIn(member.WalDirectory, name) || IsIn(UnfinishedLog, name));
        return new RestoreFiles(data, FilesIn(member.WalDirectory), FilesIn(UnfinishedLog));

        bool IsIn(string log, string name) =>
            $"{member.DataDirectory}/{name}".StartsWith(log + "/", StringComparison.Ordinal);
    }

    private List<string> MarkersIn(string directory) => [.. _files.List(directory).Where(IsMarker)];

    private void DeleteMarkers(string directory)
    {
        foreach (var marker in MarkersIn(directory))
            _files.Delete($"{directory}/{marker}");
    }
}

/// <summary>
/// The files in a restore's three directories, each relative to its directory. `Data` lacks those of the two logs.
/// </summary>
internal sealed record RestoreFiles(List<string> Data, List<string> Log, List<string> UnfinishedLog);
