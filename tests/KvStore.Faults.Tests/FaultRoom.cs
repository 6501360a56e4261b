using KvStore.Testing;

namespace KvStore.Faults.Tests;

/// <summary>
/// The network namespaces that act as the machines of <see cref="Network"/>. Mounting disk images in them needs root.
/// </summary>
internal sealed class FaultRoom(bool hasImages)
    : NamespaceRoom(
        "ip link set lo up && unshare --pid --fork --mount-proc true" + (hasImages ? " && ls /dev/loop-control" : ""),
        Network.Setup,
        needsRoot: hasImages
    );
