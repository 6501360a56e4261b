using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.Platform.Linux;

namespace KvStore.Ctl;

/// <summary>What the commands on a member's machine need to know of its environment file.</summary>
internal sealed class MemberSettings(EnvironmentFile file)
{
    public const string ForceVariable = "ETCD_FORCE_NEW_CLUSTER";

    public const string RecordsVariable = "ETCD_FOUNDING_RECORD_DIR";

    private const string Home = ServicePaths.Home;

    public string Name => this["ETCD_NAME"] ?? "default";

    public NodeOptions Directories
    {
        get
        {
            var options = new NodeOptions { DataDirectory = Rooted(this["ETCD_DATA_DIR"] ?? Name + ".etcd") };
            return this["ETCD_WAL_DIR"] is { } log ? options with { WalDirectory = Rooted(log) } : options;
        }
    }

    public bool IsForced => IsOn(ForceVariable);

    /// <summary>
    /// How the member connects to its peers; null without TLS. With self-signed certificates, members do not verify
    /// each other.
    /// </summary>
    public TlsClientOptions? PeerTls =>
        IsOn("ETCD_PEER_AUTO_TLS") && this["ETCD_PEER_CERT_FILE"] is null
            ? new TlsClientOptions { InsecureSkipVerify = true }
            : TlsOf("ETCD_PEER_");

    /// <summary>The member's certificates, for a connection to another member's client URL. Null without TLS.</summary>
    public TlsClientOptions? ClientTls => TlsOf("ETCD_");

    public bool HasData => HasStore || HasLog;

    public bool HasStore => HasFiles(Directories.StoreDirectory);

    public bool HasLog => HasFiles(Directories.WalDirectory);

    /// <summary>A variable's value. Null if it is unset or empty, as the server reads it.</summary>
    public string? this[string variable] =>
        file.Values.GetValueOrDefault(variable)?.Trim() is { Length: > 0 } value ? value : null;

    /// <summary>Throws if ETCD_CONFIG_FILE is set, because the server then ignores all variables.</summary>
    public void RefuseConfigFile(string path)
    {
        if (this["ETCD_CONFIG_FILE"] is { } other)
            throw Outcome.Refusal(
                $"{path} sets ETCD_CONFIG_FILE, so the member's settings are in {other}; this command works only with variables"
            );
    }

    public void WarnOfRelativePaths(TextWriter errors)
    {
        foreach (var warning in ServicePaths.Warnings(file.Values))
            errors.Write(GoText.Of($"warning: {warning}\n"));
    }

    public void RefuseForcedStart(string path)
    {
        if (IsForced)
        {
            throw Outcome.Refusal(
                $"{path} sets ETCD_FORCE_NEW_CLUSTER, so the member would start as a cluster of one; "
                    + "first run \"kvctl member configure --unset ETCD_FORCE_NEW_CLUSTER\""
            );
        }
    }

    /// <summary>
    /// Whether installing a member file keeps this variable's current value. A data or WAL directory that looks empty
    /// may still be in use, because its disk may not be mounted.
    /// </summary>
    public bool Keeps(string variable, MemberFile installed) =>
        this[variable] is { } value
        && variable switch
        {
            "ETCD_DATA_DIR" => Name == installed.Name
                || !Rooted(value).StartsWith(Home + "/", StringComparison.Ordinal),
            "ETCD_WAL_DIR" => true,
            "ETCD_INITIAL_CLUSTER_STATE" => value == "existing"
                && Name == installed.Name
                && this["ETCD_INITIAL_CLUSTER_TOKEN"]
                    == installed.Settings.GetValueOrDefault("ETCD_INITIAL_CLUSTER_TOKEN"),
            _ => false,
        };

    private bool IsOn(string variable) => this[variable]?.ToUpperInvariant() is "1" or "T" or "TRUE";

    private TlsClientOptions? TlsOf(string prefix)
    {
        string? PathOf(string name) => this[prefix + name] is { } path ? Rooted(path) : null;

        var tls = new TlsClientOptions
        {
            CaFile = PathOf("TRUSTED_CA_FILE"),
            CertificateFile = PathOf("CLIENT_CERT_FILE") ?? PathOf("CERT_FILE"),
            KeyFile = PathOf("CLIENT_KEY_FILE") ?? PathOf("KEY_FILE"),
        };
        return tls is { CaFile: null, CertificateFile: null } ? null : tls;
    }

    private static string Rooted(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path, Home));

    private static bool HasFiles(string directory) =>
        new OsFileSystem().List(directory).Any(static name => name != "lost+found");
}
