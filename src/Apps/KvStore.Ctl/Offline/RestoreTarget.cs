using KvStore.Node;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>The member that a restore is for, from the flags and from its environment file.</summary>
internal sealed class RestoreTarget
{
    private readonly Invocation _call;
    private readonly ParseResult _flags;
    private readonly Dictionary<string, string?> _fromFile = new(StringComparer.Ordinal);

    public RestoreTarget(Invocation call)
    {
        _call = call;
        _flags = call.Line;
        Replaces = _flags.GetValue<bool>("--replace");
        if (Outcome.IsDryRun(call) && !Replaces)
            throw new CtlException(ExitCode.BadArguments, "--dry-run needs --replace");
        if (!HasEnvironmentFile)
            return;
        // The file's --initial-cluster flags cannot be used: they describe the cluster at this member's first start, so
        // they differ between members.
        if (!_flags.IsGiven("--initial-cluster"))
            throw new CtlException(
                ExitCode.BadArguments,
                "--env-file needs --initial-cluster with the present members; give all members the same"
            );
        var path = GoText.ToUnicode(_flags.GetRequiredValue<string>("--env-file"));
        var settings = new MemberSettings(EnvironmentFile.Read(path));
        settings.RefuseConfigFile(path);
        settings.RefuseForcedStart(path);
        if (!_flags.IsGiven("--data-dir"))
            settings.WarnOfRelativePaths(call.Errors);
        _fromFile["--name"] = settings.Name;
        _fromFile["--data-dir"] = settings.Directories.DataDirectory;
        _fromFile["--wal-dir"] = settings["ETCD_WAL_DIR"] is null ? null : settings.Directories.WalDirectory;
        _fromFile["--initial-advertise-peer-urls"] = settings["ETCD_INITIAL_ADVERTISE_PEER_URLS"];
    }

    public static IReadOnlyList<Option> Flags { get; } =
    [
        Flag.Text("--data-dir", "", "Path to the output data directory (NAME.etcd if none given)"),
        Outcome.DryRun,
        Flag.Text(
            "--env-file",
            "",
            "Take the name, the directories and the peer URLs from this file, such as /etc/kvstore/kvstore.env"
        ),
        .. FoundingFlags.All,
        Flag.Boolean("--replace", "Replace the data of a stopped member, and keep the old data"),
        Flag.Text("--wal-dir", "", "Path to the WAL directory (use --data-dir if none given)"),
    ];

    public bool Replaces { get; }

    public bool HasEnvironmentFile => _flags.IsGiven("--env-file");

    /// <summary>The data directory, one char per byte. The default is the server's.</summary>
    public string DataDirectory => this["--data-dir"] is { Length: > 0 } given ? given : this["--name"] + ".etcd";

    public NodeOptions Directories
    {
        get
        {
            static string Full(string path) =>
                Path.TrimEndingDirectorySeparator(Path.GetFullPath(GoText.ToUnicode(path)));

            var options = new NodeOptions { DataDirectory = Full(DataDirectory) };
            return this["--wal-dir"] is { Length: > 0 } log ? options with { WalDirectory = Full(log) } : options;
        }
    }

    /// <summary>
    /// A flag's value from the command line, else from the environment file, else its default, one char per byte.
    /// </summary>
    public string this[string flag] =>
        !_flags.IsGiven(flag) && _fromFile.GetValueOrDefault(flag) is { } value
            ? GoText.Of(value)
            : _flags.GetRequiredValue<string>(flag);

    /// <summary>
    /// The target directories of a restore without --replace. Throws etcdutl's errors if they are occupied.
    /// </summary>
    public NodeOptions EmptyDirectories()
    {
        var data = DataDirectory;
        var log = this["--wal-dir"];
        if (Path.Exists(GoText.ToUnicode(data)) && !IsEmptyDirectory(GoText.ToUnicode(data)))
            throw new CtlException(ExitCode.Error, $"data-dir {GoText.Quote(data)} not empty or could not be read");
        return log.Length > 0 && Path.Exists(GoText.ToUnicode(log))
            ? throw new CtlException(ExitCode.Error, $"wal-dir {GoText.Quote(log)} exists")
            : Directories;
    }

    /// <summary>
    /// Call this if the member is restored as a voter. Warns if the data to be replaced is a replica's.
    /// </summary>
    public void WarnIfReadReplica()
    {
        if (!Replaces || !File.Exists(Directories.ReadReplicaMarker))
            return;
        _call.Errors.Write(
            $"warning: {this["--name"]} is a read replica, but will vote after this restore, so writes may wait for it. "
                + "To keep it a replica, move it from --initial-cluster to --read-replicas on all members\n"
        );
    }

    /// <summary>
    /// A directory with only the fence of a refused start counts as empty. The restored member deletes that file.
    /// </summary>
    private static bool IsEmptyDirectory(string path)
    {
        try
        {
            return Directory
                .EnumerateFileSystemEntries(path)
                .All(static entry => Path.GetFileName(entry) == IdentityFile.NameWithoutLog);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
