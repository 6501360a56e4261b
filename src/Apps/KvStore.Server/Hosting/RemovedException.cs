namespace KvStore.Server;

/// <summary>
/// The directory is fenced, and its cluster has removed its member. The process exits with code 0, like every removed
/// member, so that its supervisor leaves it stopped.
/// </summary>
internal sealed class RemovedException()
    : Exception(
        "the member has been permanently removed from the cluster; to use it again, add it with an empty data directory, but keep the old one"
    );
