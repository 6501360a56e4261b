using System.Diagnostics;
using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// A start on etcd's data directory: holds etcd's locks, converts the data, and takes the directory over when the
/// member first takes part in its cluster. <see cref="TakeoverFiles"/> has the rules.
/// </summary>
internal sealed class Takeover : IDisposable
{
    private static readonly TimeSpan _progressInterval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How often to check whether etcd's files were deleted. Their disk space stays in use as long as this process
    /// holds its locks on them.
    /// </summary>
    private static readonly TimeSpan _removalInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly PinnedFileSystem _files;
    private readonly NodeOptions _etcd;
    private readonly EtcdDirectory _directory;
    private readonly ILogger _logger;
    private IDisposable? _locks;
    private volatile bool _isTaken;

    private Takeover(
        PinnedFileSystem files,
        NodeOptions etcd,
        IDisposable locks,
        EtcdDirectory directory,
        ILogger logger
    ) => (_files, _etcd, _locks, _directory, _logger) = (files, etcd, locks, directory, logger);

    /// <summary>
    /// The members that must start from an etcd data directory, not an empty one. Known after the conversion.
    /// </summary>
    public IReadOnlyList<MemberId> MembersWithData { get; private set; } = [];

    /// <summary>
    /// Null if there is nothing to convert. Call this before anything in the directories is changed, even their
    /// permissions.
    /// </summary>
    /// <exception cref="StorageException">The directory cannot be used. The message has the remedy.</exception>
    public static Takeover? Begin(ServerOptions options, PinnedFileSystem files, ILogger logger)
    {
        var etcd = NodeSetup.AsGiven(options);
        var owner = TakeoverFiles.Find(files, etcd);
        if (owner == DirectoryOwner.TakenOver)
        {
            Take(files, etcd, logger);
            RecommendFinish(options, logger);
        }

        if (owner != DirectoryOwner.Etcd)
            return null;
        var locks = EtcdDirectory.Hold(files, etcd);
        try
        {
            return new Takeover(files, etcd, locks, EtcdDirectory.Read(files, etcd), logger);
        }
        catch
        {
            locks.Dispose();
            throw;
        }
    }

    /// <summary>Logs the command that removes etcd's files, if it would work now.</summary>
    public static void RecommendFinish(ServerOptions options, ILogger logger)
    {
        if (!TakeoverFiles.CanRemoveEtcdFiles(new OsFileSystem(), NodeSetup.AsGiven(options)))
            return;
        var log = options.WalDirectory is { } directory ? " --wal-dir " + ForShell(directory) : "";
        logger.Info(
            "etcd's outdated files are still in the data directory; remove them with \"kvctl takeover finish\"",
            ("command", $"kvctl takeover finish --data-dir {ForShell(options.DataDirectory)}{log}")
        );

        static string ForShell(string path) =>
            $"'{Path.GetFullPath(path).Replace("'", @"'\''", StringComparison.Ordinal)}'";
    }

    /// <summary>Converts etcd's data to KvStore's format on a dedicated thread.</summary>
    public Task ConvertAsync(IOrderedStoreProvider stores, CancellationToken stop) =>
        Task.Factory.StartNew(
            () => Convert(stores, stop),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );

    /// <summary>
    /// Takes the directory over, after which etcd cannot start on it. Call this before the member's first vote or
    /// entry.
    /// </summary>
    public void Take()
    {
        // Two node threads may call this, and neither may continue before the disk records that the directory is no
        // longer etcd's.
        lock (_lock)
        {
            if (_isTaken)
                return;
            Take(_files, _etcd, _logger);
            _isTaken = true;
        }

        _logger.Info("took over the data directory; etcd can no longer start on it", ("data-dir", _etcd.DataDirectory));
    }

    /// <summary>Releases etcd's file locks once those files have been deleted.</summary>
    public async Task ReleaseRemovedFilesAsync(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(_removalInterval);
        try
        {
            while (!_isTaken || EtcdRemains.Exist(_files, _etcd))
                await timer.WaitForNextTickAsync(stopping);
            Dispose();
        }
        catch (Exception ended) when (ended is OperationCanceledException or StorageException)
        {
            // The locks are released when the process ends.
        }
    }

    public void Dispose() => Interlocked.Exchange(ref _locks, null)?.Dispose();

    private static void Take(PinnedFileSystem files, NodeOptions etcd, ILogger logger)
    {
        var hadDatabase = !EtcdRemains.HasNote(files, etcd);
        TakeoverFiles.Take(files, etcd);
        if (hadDatabase)
            logger.Warn(
                "member/snap/db is no database any more; if a job copies it as a backup, let that job run \"kvctl snapshot save\""
            );
    }

    private void Convert(IOrderedStoreProvider stores, CancellationToken stop)
    {
        _logger.Info(
            "converting etcd's data directory",
            ("data-dir", _etcd.DataDirectory),
            ("cluster-version", _directory.Version.ToString()),
            ("database-bytes", _directory.DatabaseBytes),
            ("applied-index", _directory.Applied.Value),
            ("later-entries", _directory.Tail.Count)
        );
        var started = Stopwatch.GetTimestamp();
        var due = _progressInterval;
        var revision = _directory.Convert(stores, written =>
        {
            stop.ThrowIfCancellationRequested();
            if (Stopwatch.GetElapsedTime(started) < due)
                return;
            due = Stopwatch.GetElapsedTime(started) + _progressInterval;
            _logger.Info(
                "still converting etcd's data directory",
                ("written-bytes", written),
                ("database-bytes", _directory.DatabaseBytes)
            );
        });
        MembersWithData = _directory.MembersWithData(revision);
        _logger.Info(
            "converted etcd's data directory; waiting for a majority of KvStore members; until then, etcd can start on it again",
            ("revision", revision.Value),
            ("took", Stopwatch.GetElapsedTime(started))
        );
    }
}
