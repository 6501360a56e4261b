namespace KvStore.Ctl;

/// <summary>
/// The part of `takeover check` that recognizes the data directories of tools which read etcd's files themselves. It
/// only warns, because it judges by names, and the tool may no longer manage the directory.
/// </summary>
internal static class ManagedDirectories
{
    private const string Remedy = "Do not take it over; restore a snapshot into a separate KvStore cluster";

    /// <summary>Null if no tool is recognized.</summary>
    public static string? WarningFor(string dataDirectory)
    {
        var directory = new DirectoryInfo(Path.TrimEndingDirectorySeparator(dataDirectory));
        if (!directory.Exists)
            return null;
        var danger = DangerOf(directory);
        if (directory.ResolveLinkTarget(returnFinalTarget: true) is DirectoryInfo target)
            danger ??= DangerOf(target);
        return danger is null ? null : $"this directory seems to belong to {danger}. {Remedy}.";
    }

    /// <summary>The name of the directory's tool, and what the tool would do after a takeover.</summary>
    private static string? DangerOf(DirectoryInfo directory)
    {
        if (HasFiles(directory, "name", "config"))
            return "RKE2 or k3s, which open member/snap/db with etcd's code, and would fail to start";
        if (directory is { Name: "etcd", Parent: { } parent } && IsRootOfK0s(parent))
            return "k0s, which starts its own etcd, and decides by member/snap/db whether the member has joined";
        if (directory.Name == "new.etcd")
            return "Gardener, whose sidecar etcd-backup-restore would call KvStore's files corrupt, and delete them";
        return null;
    }

    private static bool IsRootOfK0s(DirectoryInfo directory) =>
        directory.Name == "k0s" || HasFiles(directory, "pki/admin.conf", "bin/etcd");

    private static bool HasFiles(DirectoryInfo directory, params string[] names) =>
        names.All(name => File.Exists(Path.Combine(directory.FullName, name)));
}
