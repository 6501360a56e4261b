using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.EtcdFormat;

/// <summary>The reasons why etcd's data cannot be converted, each with its remedy.</summary>
internal static class EtcdRefusals
{
    private const string Restart = "start etcd on it, wait until it is healthy, and stop it with SIGTERM";

    public static StorageException TooOld() =>
        Unsupported("it is of etcd 3.4 or older; upgrade all members to etcd 3.5 first");

    public static StorageException TooNew(string version) =>
        Unsupported($"it is of etcd {version}, and this release reads 3.5 to 3.7; use a later release of KvStore");

    public static StorageException Downgrade() =>
        Unsupported(
            "a downgrade of etcd is under way; finish it, or cancel it (etcdctl downgrade cancel), and stop etcd with SIGTERM"
        );

    public static StorageException V2Keys(string example) =>
        Unsupported(
            $"it has keys of the v2 API, such as {example}, which KvStore does not serve; copy them to v3 and delete them, "
                + "then run etcd once with --snapshot-count=1, so that its log forgets them"
        );

    public static StorageException OfEntry(LogIndex index, string what) =>
        Unsupported($"entry {index} of its log {what}; {Restart}");

    /// <summary>The error for a transient state of etcd's data, which etcd resolves when it runs again.</summary>
    public static StorageException Unsettled(string what) => Unsupported($"{what}; {Restart}");

    public static StorageException Unsupported(string reasonAndRemedy) =>
        new(StorageFailure.NotSupported, reasonAndRemedy);

    public static StorageException Damaged(string what) => new(StorageFailure.Corrupt, what);
}
