using KvStore.EtcdFormat;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>Finds the member on this machine, by --data-dir and --wal-dir, or else in --config-dir.</summary>
internal static class LocalMember
{
    /// <summary>Keeps the member from starting, and refuses if it runs.</summary>
    public static MemberLocks Hold(OsFileSystem files, NodeOptions given)
    {
        try
        {
            return MemberLocks.Take(files, given);
        }
        catch (StorageException refused) when (refused.Failure == StorageFailure.Locked)
        {
            throw Outcome.Refusal(
                $"a running member uses {DirectoryInUse(files, given)}; stop it first (systemctl stop kvstore)"
            );
        }
    }

    public static NodeOptions GivenDirectories(Invocation call)
    {
        var given = DataDirectory.Options(call.Line);
        var options = new NodeOptions { DataDirectory = Path.TrimEndingDirectorySeparator(given.DataDirectory) };
        if (call.Value(DataDirectory.WalFlag).Length == 0)
            return options;
        return options with { WalDirectory = Path.TrimEndingDirectorySeparator(given.WalDirectory) };
    }

    /// <summary>The settings of the member on this machine. Null if flags name its directories instead.</summary>
    public static MemberSettings? Settings(Invocation call)
    {
        if (call.Value(DataDirectory.Flag).Length > 0)
            return null;
        if (call.Value(DataDirectory.WalFlag).Length > 0)
            throw CtlException.BadArguments("--wal-dir needs --data-dir");
        var path = Path.GetFullPath(
            Path.Combine(GoText.ToUnicode(call.Value(MemberMachineCommands.Directory)), "kvstore.env")
        );
        if (!File.Exists(path))
            throw Outcome.Refusal($"cannot read {path}; use sudo, or name the member's directory with --data-dir");
        var settings = new MemberSettings(EnvironmentFile.Read(path));
        settings.WarnOfRelativePaths(call.Errors);
        return settings["ETCD_CONFIG_FILE"] is { } other
            ? throw Outcome.Refusal(
                $"the member's settings are in {other}; name its directories with --data-dir and --wal-dir"
            )
            : settings;
    }

    /// <summary>Which of the two directories is locked. A wrong --wal-dir may be that of another member.</summary>
    private static string DirectoryInUse(OsFileSystem files, NodeOptions given)
    {
        try
        {
            var withoutLog = new NodeOptions { DataDirectory = given.DataDirectory };
            return MemberLocks.AreHeld(files, withoutLog) ? given.DataDirectory : given.WalDirectory;
        }
        catch (StorageException)
        {
            // The data directory cannot be locked at all, so the refused lock was that of the log.
            return given.WalDirectory;
        }
    }
}
