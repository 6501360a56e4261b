using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Keeps a learner from fetching snapshot after snapshot into a disk that the last one has filled. A voter goes on trying, because the
/// cluster needs it. Owned by the Background lane.
/// </summary>
internal sealed class SnapshotRoom(NodeOptions options, MemberId self, IFileSystem files)
{
    /// <summary>The cluster's data may have shrunk by then.</summary>
    private static readonly TimeSpan _memory = TimeSpan.FromHours(1);

    private long _freeAtStart;
    private Instant? _failedAt;

    /// <summary>False if the disk has not gained a tenth since a snapshot did not fit.</summary>
    public bool TryBegin(SnapshotPart.Manifest manifest, Instant now)
    {
        var free = files.SpaceOf(options.StoreDirectory).FreeBytes;
        if (_failedAt is { } failed && now - failed < _memory && manifest.Snapshot.Membership.IsLearner(self) && free - _freeAtStart <= _freeAtStart / 10)
            return false;
        (_freeAtStart, _failedAt) = (free, null);
        return true;
    }

    public void OnFull(Instant now) => _failedAt = now;
}
