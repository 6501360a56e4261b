using KvStore.Node;
using KvStore.Platform.Linux;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>The member that a restore is for, from the flags and from its environment file.</summary>
internal sealed class RestoreTarget
{
    private readonly Invocation _call;
    private readonly ParseResult _flags;
    private readonly Dictionary<string, string?> _fromFile = new(StringComparer.Ordinal);

    private static Flag<bool> AllowLowerFlag =>
        Flag.Boolean(
            "--allow-lower-revision",
            "Let --replace lower the member's revision; all clients must then be restarted"
        );
    private static Flag<string> DataDirFlag =>
        Flag.Text("--data-dir", "", "Path to the output data directory (NAME.etcd if none given)");
    private static Flag<string> EnvFileFlag =>
        Flag.Text(
            "--env-file",
            "",
            "Take the name, the directories and the peer URLs from this file, such as /etc/kvstore/kvstore.env"
        );
    private static Flag<bool> ReplaceFlag =>
        Flag.Boolean("--replace", "Replace the data of a stopped member, and keep the old data");
    private static Flag<string> WalDirFlag =>
        Flag.Text("--wal-dir", "", "Path to the WAL directory (use --data-dir if none given)");

    public RestoreTarget(Invocation call)
    {
        _call = call;
        _flags = call.Line;
        Replaces = _flags.Value(ReplaceFlag);
        if (Outcome.IsDryRun(call) && !Replaces)
            throw CtlException.BadArguments("--dry-run needs --replace");
        if (_flags.Value(AllowLowerFlag) && !Replaces)
            throw CtlException.BadArguments("--allow-lower-revision needs --replace");
        if (!HasEnvironmentFile)
            return;
        // The file's --initial-cluster flags cannot be used: they describe the cluster at this member's first start, so
        // they differ between members.
        if (!_flags.IsGiven(FoundingFlags.InitialCluster))
            throw CtlException.BadArguments(
                "--env-file needs --initial-cluster with the present members; give all members the same"
            );
        var path = GoText.ToUnicode(_flags.Value(EnvFileFlag));
        var settings = new MemberSettings(EnvironmentFile.Read(path));
        settings.RefuseConfigFile(path);
        settings.RefuseForcedStart(path);
        if (!_flags.IsGiven(DataDirFlag))
            settings.WarnOfRelativePaths(call.Errors);
        _fromFile[FoundingFlags.Name.Name] = settings.Name;
        _fromFile[DataDirFlag.Name] = settings.Directories.DataDirectory;
        _fromFile[WalDirFlag.Name] = settings["ETCD_WAL_DIR"] is null ? null : settings.Directories.WalDirectory;
        _fromFile[FoundingFlags.InitialAdvertisePeerUrls.Name] = settings["ETCD_INITIAL_ADVERTISE_PEER_URLS"];
    }

    public static Flag<long> MemoryMapFlag =>
        Flag.Unsigned("--initial-memory-map-size", "10737418240", "Has no effect: KvStore uses RocksDB, not bbolt");

    public static IReadOnlyList<Flag> Flags =>
        [AllowLowerFlag, DataDirFlag, Outcome.DryRun, EnvFileFlag, .. FoundingFlags.All, ReplaceFlag, WalDirFlag];

    public bool Replaces { get; }

    public bool HasEnvironmentFile => _flags.IsGiven(EnvFileFlag);

    /// <summary>The data directory, one char per byte. The default is the server's.</summary>
    public string DataDirectory =>
        this[DataDirFlag] is { Length: > 0 } given ? given : this[FoundingFlags.Name] + ".etcd";

    /// <summary>The WAL directory, one char per byte. Empty if it is in the data directory.</summary>
    public string WalDirectory => this[WalDirFlag];

    public NodeOptions Directories
    {
        get
        {
            static string Full(string path) =>
                Path.TrimEndingDirectorySeparator(Path.GetFullPath(GoText.ToUnicode(path)));

            var options = new NodeOptions { DataDirectory = Full(DataDirectory) };
            return WalDirectory is { Length: > 0 } log ? options with { WalDirectory = Full(log) } : options;
        }
    }

    /// <summary>
    /// A flag's value from the command line, else from the environment file, else its default, one char per byte.
    /// </summary>
    public string this[Flag<string> flag] =>
        !_flags.IsGiven(flag) && _fromFile.GetValueOrDefault(flag.Name) is { } value
            ? GoText.Of(value)
            : _flags.Value(flag);

    /// <summary>The guard for --replace, or null if the revision may fall.</summary>
    /// <param name="raiseAbove">Tells the user how to get a revision above the given one.</param>
    public RevisionGuard? Guard(Func<Revision, string> raiseAbove) =>
        _flags.Value(AllowLowerFlag)
            ? null
            : new RevisionGuard(Directories, revision => $"{raiseAbove(revision)}, or add --allow-lower-revision");

    /// <summary>
    /// Call this if the member is restored as a voter. Warns if the data to be replaced is a replica's.
    /// </summary>
    public void WarnIfReadReplica()
    {
        if (!Replaces || !File.Exists(Directories.ReadReplicaMarker))
            return;
        _call.Errors.Write(
            $"warning: {this[FoundingFlags.Name]} is a read replica, but will vote after this restore, so writes may wait for it. "
                + "To keep it a replica, move it from --initial-cluster to --read-replicas on all members\n"
        );
    }
}
