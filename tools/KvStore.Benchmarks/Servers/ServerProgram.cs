using System.Collections.Concurrent;
using KvStore.Testing;

namespace KvStore.Benchmarks;

/// <summary>What the program of a measured server is, by its answer to `--version`.</summary>
/// <param name="VersionLine">The line that names the program in a report.</param>
/// <param name="EtcdVersion">Null for KvStore.</param>
internal sealed record ServerProgram(string VersionLine, Version? EtcdVersion)
{
    private const string EtcdLine = "etcd Version: ";

    private static readonly ConcurrentDictionary<string, ServerProgram> _known = new(StringComparer.Ordinal);

    public bool IsEtcd => EtcdVersion is not null;

    public bool HasRangeStream => !IsEtcdBefore(3, 7);

    /// <summary>
    /// The settings with which kubeadm starts etcd, and KvStore in its place. With its own default for the snapshots,
    /// etcd 3.5 keeps 100,000 writes on its heap. kubeadm's check for corruption is left out, because it would add a
    /// hash of the whole store to the time of etcd's start.
    /// </summary>
    public string[] KubeadmFlags =>
        ["--snapshot-count=10000", $"--{(IsEtcdBefore(3, 6) ? "experimental-" : "")}watch-progress-notify-interval=5s"];

    /// <summary>Runs the program the first time that it is asked for.</summary>
    public static ServerProgram Of(string path) =>
        _known.GetOrAdd(path, static path =>
            File.Exists(path)
                ? Parse(path, ChildProcess.RunAsync(path, ["--version"]).GetAwaiter().GetResult().Output)
                : throw new FileNotFoundException($"there is no program at {Path.GetFullPath(path)}")
        );

    public static ServerProgram Parse(string path, string versionOutput)
    {
        // KvStore first names the etcd that it stands in for.
        var lines = versionOutput.Split('\n');
        if (Array.Find(lines, static line => line.StartsWith("KvStore ", StringComparison.Ordinal)) is { } ours)
            return new ServerProgram(ours, EtcdVersion: null);
        return
            lines[0].StartsWith(EtcdLine, StringComparison.Ordinal)
            && Version.TryParse(lines[0][EtcdLine.Length..].Split('-', '+')[0], out var version)
            ? new ServerProgram(lines[0], version)
            : throw new ArgumentException($"{path} is neither etcd nor kvstore: `--version` printed '{lines[0]}'");
    }

    private bool IsEtcdBefore(int major, int minor) =>
        EtcdVersion is { } version && version < new Version(major, minor);
}
