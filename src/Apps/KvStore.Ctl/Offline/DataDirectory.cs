using System.Diagnostics;
using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>The flags of commands that work on the data directory of a stopped member.</summary>
internal static class DataDirectory
{
    /// <summary>Short enough that the user does not notice the delay.</summary>
    private static readonly TimeSpan _lockRetryInterval = TimeSpan.FromMilliseconds(100);

    public static Flag<string> Flag => Ctl.Flag.Text("--data-dir", "", "Path to the server's data directory");

    public static Flag<string> WalFlag =>
        Ctl.Flag.Text("--wal-dir", "", "Path to the WAL directory, if the server uses --wal-dir");

    public static Flag<TimeSpan> Timeout =>
        Ctl.Flag.Duration("--timeout", "10s", "time to wait to obtain a file lock on db file, 0 to block indefinitely");

    /// <summary>
    /// Runs an action on the data directory. If another process uses it, tries again until `--timeout`.
    /// </summary>
    /// <exception cref="StorageException">The data directory cannot be used.</exception>
    public static async Task<T> WithAsync<T>(
        Invocation call,
        Func<IFileSystem, IOrderedStoreProvider, NodeOptions, T> act
    )
    {
        var given = Options(call.Line);
        var options = TakeoverFiles.IsTakenOver(new OsFileSystem(), given) ? TakeoverFiles.Converted(given) : given;
        var files = new OsFileSystem { Owner = FileOwner.ForNewFilesIn(options.StoreDirectory), ChecksClose = true };
        MemberData.RefuseUnfinishedRestore(files, options);
        var limit = call.Value(Timeout);
        var started = Stopwatch.GetTimestamp();
        while (true)
        {
            try
            {
                return act(files, new OfflineStores(files), options);
            }
            catch (StorageException refused)
                when (refused.Failure == StorageFailure.Locked
                    && (limit == TimeSpan.Zero || Stopwatch.GetElapsedTime(started) < limit)
                )
            {
                await Task.Delay(_lockRetryInterval, call.Stopping);
            }
        }
    }

    public static NodeOptions Options(ParseResult flags)
    {
        var options = new NodeOptions { DataDirectory = Path.GetFullPath(GoText.ToUnicode(flags.Value(Flag))) };
        return flags.Value(WalFlag) is { Length: > 0 } log
            ? options with
            {
                WalDirectory = Path.GetFullPath(GoText.ToUnicode(log)),
            }
            : options;
    }
}
