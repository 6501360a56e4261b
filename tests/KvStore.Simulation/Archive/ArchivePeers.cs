using KvStore.Archive;
using KvStore.Primitives;
using KvStore.Protocol.Archives;

namespace KvStore.Simulation;

/// <summary>
/// Simulates the calls in which a member asks a peer about changes that the backup archive lacks. A call fails if the
/// link is cut in either direction, or if the peer is down, is paused for too long, or belongs to another incarnation
/// of the cluster.
/// </summary>
/// <param name="world">The simulation.</param>
/// <param name="reaches">True if a message gets from the first member to the second now.</param>
public sealed class ArchivePeers(SimulatedWorld world, Func<MemberId, MemberId, bool> reaches)
{
    private static readonly TimeSpan _delayMax = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly Dictionary<(ulong History, MemberId Member), SimulatedArchiver> _members = [];

    /// <summary>
    /// If set, finds the archiver of the peer that a member calls. By default, the peer is looked up by its member ID
    /// within the caller's cluster.
    /// </summary>
    internal Func<SimulatedArchiver, MemberId, SimulatedArchiver?>? Find { get; init; }

    internal void Connect(SimulatedArchiver archiver) =>
        _members[(archiver.ClusterHistory, archiver.Process.Member)] = archiver;

    /// <summary>
    /// Asks a peer about the changes that it holds for the backup archive. Calls <paramref name="onEnded"/> once with
    /// the answer, or with null if the call fails, unless the sender's process ends first.
    /// </summary>
    internal void Send(SimulatedArchiver from, PeerQuestion asked, Action<ChangesAnswer?> onEnded)
    {
        var asker = from.Process;
        var hasEnded = false;
        asker.After(_timeout, () => End(null));
        var other = Find is null ? _members.GetValueOrDefault((from.ClusterHistory, asked.To)) : Find(from, asked.To);
        if (other is null || !reaches(asker.Member, other.Process.Member))
            return;
        other.Process.After(world.Between(TimeSpan.Zero, _delayMax), () =>
        {
            var answer = other.Answer(asked.Question);
            if (reaches(other.Process.Member, asker.Member))
                asker.After(world.Between(TimeSpan.Zero, _delayMax), () => End(answer));
        });

        void End(ChangesAnswer? answer)
        {
            if (hasEnded)
                return;
            hasEnded = true;
            onEnded(answer);
        }
    }
}
