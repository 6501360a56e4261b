namespace KvStore.Platform.Linux;

/// <summary>What the relative paths in an environment file mean to the systemd service.</summary>
public static class ServicePaths
{
    /// <summary>The WorkingDirectory of the systemd unit.</summary>
    public const string Home = "/var/lib/kvstore";

    /// <summary>
    /// A warning for each directory of the member that means another place in the current folder than it does to the
    /// service.
    /// </summary>
    public static IEnumerable<string> Warnings(IReadOnlyDictionary<string, string> variables) =>
        from name in (string[])["ETCD_DATA_DIR", "ETCD_WAL_DIR"]
        let path = variables.GetValueOrDefault(name, "").Trim()
        where path.Length > 0 && !Path.IsPathRooted(path) && Environment.CurrentDirectory != Home
        select $"{name} is a relative path: the service and kvctl use {Path.Join(Home, path)}, "
            + $"but kvstore in this folder uses {Path.Join(Environment.CurrentDirectory, path)}; write the full path";
}
