using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>
/// A network address, at which members are installed one after the other. A peer that dials the address reaches the
/// member that runs there now, whatever its ID and cluster are.
/// </summary>
internal sealed class Machine(int number)
{
    /// <summary>The number of simulated machines: enough for five voters and three non-voters.</summary>
    public const int Count = 8;

    /// <summary>The machine's key in the <see cref="SimulatedNetwork"/>. It is not the ID of any member.</summary>
    public MemberId Address { get; } = new((ulong)number);

    public string Name { get; } = $"m{number}";

    public IReadOnlyList<string> PeerUrls { get; } = [$"http://m{number}:2380"];

    /// <summary>The member whose data directory is on this machine; null if there is none.</summary>
    public InstalledMember? Member { get; set; }

    /// <summary>The process that was started last on this machine, which may have ended.</summary>
    public SimulatedServer? Server { get; set; }

    /// <summary>
    /// A wiped data directory that is marked as refused by the cluster; usually null. The next member that is added on
    /// this machine starts in it.
    /// </summary>
    public DataDirectory? RefusedEmptyDirectory { get; set; }

    public bool IsAt(IReadOnlyList<string> peerUrls) => peerUrls.SequenceEqual(PeerUrls);
}
