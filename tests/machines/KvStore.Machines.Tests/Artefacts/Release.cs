using KvStore.Testing;

namespace KvStore.Machines.Tests;

/// <summary>The files that <c>./build.sh package</c> has written.</summary>
internal static class Release
{
    public const string LatestImage = "localhost/kvstore:latest";

    private static readonly Lazy<Task<string>> _loading = new(() =>
        Podman.CommandAsync("load", "--input", FileOf($"kvstore-{Version}.oci.tar"))
    );

    private static readonly Lazy<Task<string>> _loadingEtcd = new(() =>
        Podman.CommandAsync("load", "--input", FileOf($"kvstore-etcd-{Version}.oci.tar"))
    );

    public static string Folder { get; } = Path.Combine(Checkout.Root, "artifacts");

    public static string Version => Path.GetFileName(FileOf("*.deb")).Split('_')[1];

    public static string Image => "localhost/kvstore:" + Version;

    /// <summary>The image that stands in for etcd's.</summary>
    public static string EtcdImage => "localhost/kvstore-etcd:" + Version;

    /// <summary>The podman option that mounts the release's files at /release.</summary>
    public static string Mount => $"--volume={Folder}:/release:ro";

    /// <summary>
    /// The Linux releases on which the installation is tested, by their names in tests/machines/prepare.sh.
    /// </summary>
    public static string[] Suites { get; } =
        (Environment.GetEnvironmentVariable("KVSTORE_SUITES") ?? Podman.DefaultSuite).Split(
            ' ',
            StringSplitOptions.RemoveEmptyEntries
        );

    public static string FileOf(string pattern) => Directory.EnumerateFiles(Folder, pattern).Single();

    public static Task LoadImageAsync() => _loading.Value;

    public static Task LoadEtcdImageAsync() => _loadingEtcd.Value;
}
