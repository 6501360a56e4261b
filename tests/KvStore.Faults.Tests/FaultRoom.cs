using KvStore.Testing;

namespace KvStore.Faults.Tests;

/// <summary>The machines of <see cref="Network"/>. Only root can give them disk images.</summary>
internal sealed class FaultRoom(bool hasImages)
    : NamespaceRoom(
        "ip link set lo up && unshare --pid --fork --mount-proc true" + (hasImages ? " && ls /dev/loop-control" : ""),
        Network.Setup,
        needsRoot: hasImages
    );
