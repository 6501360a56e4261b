namespace KvStore.Testing;

/// <summary>Where the sources and the programs under test are.</summary>
public static class Checkout
{
    public static string Root { get; } = FindRoot();

    public static string Server => field ??= FindFastestBuild("src/Apps/KvStore.Server", "kvstore", ".cache/publish");

    public static string Ctl => field ??= FindFastestBuild("src/Apps/KvStore.Ctl", "kvctl", ".cache/kvctl");

    /// <summary>The path of etcd 3.5, whose answers the tests compare with KvStore's.</summary>
    public static string Etcd => Peer("KVSTORE_ETCD_DIR", ".cache/etcd/usr/bin", "etcd");

    public static string Etcdctl => Peer("KVSTORE_ETCD_DIR", ".cache/etcd/usr/bin", "etcdctl");

    /// <summary>The distribution's older etcdctl: one more client that must work.</summary>
    public static string OldEtcdctl => Peer("KVSTORE_ETCD_OLD_DIR", ".cache/etcd-old/usr/bin", "etcdctl");

    /// <summary>
    /// The path of etcd 3.4, used to create old data directories. It is missing on a machine without micromamba.
    /// </summary>
    public static string Etcd34 => Path.Combine(Root, ".cache/etcd-3.4/bin/etcd");

    /// <summary>The program that makes calls with etcd's Go client, for the tests with real faults.</summary>
    public static string GoClient => Peer("KVSTORE_GO_CLIENT_DIR", ".cache/go", "go-client");

    /// <summary>The Go program of docs/concepts/software.md, which build.sh compiles.</summary>
    public static string GoExample => Peer("KVSTORE_GO_CLIENT_DIR", ".cache/go", "go-example");

    /// <summary>Prometheus' own checker of alert rules.</summary>
    public static string Promtool => Peer("KVSTORE_PROMTOOL_DIR", ".cache/prometheus/usr/bin", "promtool");

    /// <summary>A real server with S3's interface. It is missing on a machine without micromamba.</summary>
    public static string Minio =>
        Path.Combine(
            Environment.GetEnvironmentVariable("KVSTORE_MINIO_DIR") ?? Path.Combine(Root, ".cache/minio/bin"),
            "minio"
        );

    /// <summary>
    /// The path of the Helm that build.sh has fetched, or else of Helm on the PATH. Null if neither exists.
    /// </summary>
    public static string? Helm =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(':')
            .Prepend(Path.Combine(Root, ".cache/helm/bin"))
            .Select(static folder => Path.Combine(folder, "helm"))
            .FirstOrDefault(File.Exists);

    /// <summary>The C# files below these folders of the checkout, without those that a build has made.</summary>
    public static IEnumerable<string> Sources(params string[] folders) =>
        from folder in folders
        from file in Directory.EnumerateFiles(Path.Combine(Root, folder), "*.cs", SearchOption.AllDirectories)
        where !file.Contains("/obj/", StringComparison.Ordinal) && !file.Contains("/bin/", StringComparison.Ordinal)
        select file;

    private static string Peer(string variable, string folder, string name)
    {
        var path = Path.Combine(Environment.GetEnvironmentVariable(variable) ?? Path.Combine(Root, folder), name);
        return File.Exists(path)
            ? path
            : throw new FileNotFoundException(
                $"{name} is not at {path}: './build.sh test-e2e' brings it, or set {variable}"
            );
    }

    /// <summary>
    /// Prefers the published program if it is up to date: it starts in half the time, and the tests start it hundreds
    /// of times. Otherwise returns the build output for the tests' configuration.
    /// </summary>
    private static string FindFastestBuild(string project, string name, string publishedFolder)
    {
        var configuration = AppContext.BaseDirectory.Contains("/Debug/", StringComparison.Ordinal)
            ? "Debug"
            : "Release";
        var built = Path.Combine(Root, project, "bin", configuration, "net11.0");
        var made = new FileInfo(Path.Combine(Root, publishedFolder + ".made"));
        var isOfThisBuild =
            configuration == "Release"
            && made.Exists
            && Directory.Exists(built)
            && Directory
                .EnumerateFiles(built, "*.dll")
                .All(file => File.GetLastWriteTimeUtc(file) <= made.LastWriteTimeUtc);
        return Path.Combine(isOfThisBuild ? Path.Combine(Root, publishedFolder) : built, name);
    }

    private static string FindRoot()
    {
        for (var folder = new DirectoryInfo(AppContext.BaseDirectory); folder is not null; folder = folder.Parent)
        {
            if (File.Exists(Path.Combine(folder.FullName, "KvStore.sln")))
                return folder.FullName;
        }

        throw new InvalidOperationException("the tests run from inside a checkout");
    }
}
