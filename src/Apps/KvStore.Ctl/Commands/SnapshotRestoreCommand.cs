using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;
using KvStore.RocksDb;

namespace KvStore.Ctl;

/// <summary>Creates a member's data directory from a snapshot, with etcdutl's flags and error texts.</summary>
internal static class SnapshotRestoreCommand
{
    public static async Task RunAsync(Invocation call)
    {
        if (call.Arguments.Count != 1)
            throw new CtlException(ExitCode.BadArguments, "snapshot restore requires exactly one argument");
        var flags = call.Line;
        var bump = flags.GetValue<long>("--bump-revision");
        if (bump < 0 || bump > 0 != flags.GetValue<bool>("--mark-compacted"))
            throw new CtlException(ExitCode.BadArguments, "--mark-compacted required if --revision-bump > 0");
        var plan = await FoundingFlags.PlanAsync(flags, call.Stopping).ConfigureAwait(false);
        var options = Directories(flags);
        try
        {
            ReadOnlyFile? opened = null;
            var restoring = Task.Run(() => SnapshotReading.With(call.Arguments[0], "open", (source, file) =>
            {
                Volatile.Write(ref opened, file);
                if (!flags.GetValue<bool>("--skip-hash-check"))
                    source.CheckSum();
                if (OsFileSystem.PrepareDataDirectory(options.DataDirectory) == DirectoryAccess.Open)
                    call.Errors.Write(WarningLine.Of(DirectoryWarnings.Open, "data-dir", GoText.ToShown(DataDirectoryOf(flags))));
                return SnapshotRestore.Run(
                    new OsFileSystem(), new RocksOrderedStoreProvider(new RocksStoreOptions()), NoTrace.Instance, source, plan, options, bump);
            }));
            var revision = await call.Progress
                .WhileAsync(restoring, () => $"{GoNumbers.Size((ulong)(Volatile.Read(ref opened)?.BytesRead ?? 0))} read").ConfigureAwait(false);
            call.Errors.Write($"restored snapshot {call.Arguments[0]} at revision {revision} to {DataDirectoryOf(flags)}: member {plan.Self} of cluster {plan.Cluster}\n");
        }
        catch (CtlException)
        {
            // The directory did not exist before. It is deleted, so that the next attempt does not fail because of it.
            RemoveUnfinished(options);
            throw;
        }
    }

    /// <summary>The default is the server's.</summary>
    private static string DataDirectoryOf(ParseResult flags) =>
        flags.GetRequiredValue<string>("--data-dir") is { Length: > 0 } given ? given : flags.GetRequiredValue<string>("--name") + ".etcd";

    public static NodeOptions Directories(ParseResult flags)
    {
        var data = DataDirectoryOf(flags);
        var log = flags.GetRequiredValue<string>("--wal-dir");
        if (Path.Exists(GoText.ToUnicode(data)) && !IsEmptyDirectory(GoText.ToUnicode(data)))
            throw new CtlException(ExitCode.Error, $"data-dir {GoText.Quote(data)} not empty or could not be read");
        if (log.Length > 0 && Path.Exists(GoText.ToUnicode(log)))
            throw new CtlException(ExitCode.Error, $"wal-dir {GoText.Quote(log)} exists");
        var options = new NodeOptions { DataDirectory = Path.GetFullPath(GoText.ToUnicode(data)) };
        return log.Length == 0 ? options : options with { WalDirectory = Path.GetFullPath(GoText.ToUnicode(log)) };
    }

    private static bool IsEmptyDirectory(string path)
    {
        try
        {
            return !Directory.EnumerateFileSystemEntries(path).Any();
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    public static void RemoveUnfinished(NodeOptions options)
    {
        var files = new OsFileSystem();
        if (!files.Exists(options.DataDirectory))
            return;
        SnapshotRestore.RemoveUnfinished(files, options);
    }
}
