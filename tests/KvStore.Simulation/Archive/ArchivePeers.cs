using KvStore.Archive;
using KvStore.Primitives;
using KvStore.Protocol.Archives;

namespace KvStore.Simulation;

/// <summary>
/// Carries the archive's questions between simulated members. A call fails if a link is cut in either direction, or if
/// the other member is down, paused for too long, or belongs to another history.
/// </summary>
/// <param name="world">The simulation.</param>
/// <param name="reaches">True if a message gets from the first member to the second now.</param>
public sealed class ArchivePeers(SimulatedWorld world, Func<MemberId, MemberId, bool> reaches)
{
    private static readonly TimeSpan _delayMax = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly Dictionary<(ulong History, MemberId Member), SimulatedArchiver> _members = [];

    /// <summary>
    /// If set, finds the recipient of a question. By default, it is looked up by the sender's history and the member
    /// ID.
    /// </summary>
    internal Func<SimulatedArchiver, MemberId, SimulatedArchiver?>? Find { get; init; }

    internal void Connect(SimulatedArchiver archiver) =>
        _members[(archiver.ClusterHistory, archiver.Process.Member)] = archiver;

    /// <summary>
    /// Sends a question. Calls <paramref name="onEnded"/> once with the answer, or with null if the call fails, unless
    /// the sender's process ends first.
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
