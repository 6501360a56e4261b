using KvStore.Testing;

namespace KvStore.Load.Tests;

/// <summary>The paths of the server programs that the soak tests put under load.</summary>
internal static class LoadedPrograms
{
    public static string Server => PathIn("KVSTORE_LOAD_SERVER") ?? Checkout.Server;

    /// <summary>What <see cref="Server"/> is compared with: etcd, or an earlier release.</summary>
    public static string Baseline => PathIn("KVSTORE_LOAD_BASELINE") ?? Checkout.Etcd;

    private static string? PathIn(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } path
            ? Path.GetFullPath(path, Checkout.Root)
            : null;
}
