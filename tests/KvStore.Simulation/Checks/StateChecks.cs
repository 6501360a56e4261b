using KvStore.Mvcc;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Checks that each term has one leader, and all members have the same state at the same applied index, regardless of
/// batches and restarts (M3, R1).
/// </summary>
public sealed class StateChecks
{
    private readonly SimulatedWorld _world;
    private readonly Dictionary<Term, MemberId> _leaders = [];
    private readonly Dictionary<LogIndex, (Revision Revision, uint Hash)> _states = [];
    private readonly Dictionary<LogIndex, uint> _digests = [];
    private readonly Dictionary<LogIndex, SettingTable> _settings = [];
    private readonly ByteWriter _value = new();

    public StateChecks(SimulatedWorld world) => _world = world;

    public int Terms => _leaders.Count;

    public int States => _states.Count;

    public void OnLeader(MemberId member, Term term)
    {
        if (!_leaders.TryAdd(term, member) && _leaders[term] != member)
            _world.Fail($"two leaders in term {term}: {_leaders[term]} and {member}");
    }

    public void OnApplied(MemberId member, LogIndex index, MvccView view)
    {
        var state = (view.Current, HashOf(view));
        if (!_states.TryAdd(index, state) && _states[index] != state)
            _world.Fail(
                $"member {member} at entry {index} has revision {state.Current} and hash {state.Item2:x8}, another had {_states[index]}"
            );
    }

    /// <summary>
    /// Checks that all members have the same digest (the running checksum of applied entries) at each index, so that
    /// they never report corruption falsely.
    /// </summary>
    public void OnDigest(MemberId member, IEnumerable<DigestPoint> digest)
    {
        foreach (var (index, checksum) in digest)
        {
            if (!_digests.TryAdd(index, checksum) && _digests[index] != checksum)
                _world.Fail(
                    $"member {member} at entry {index} has the digest {checksum}, another had {_digests[index]}"
                );
        }
    }

    public void OnSettings(MemberId member, LogIndex index, SettingTable settings)
    {
        if (!_settings.TryAdd(index, settings) && _settings[index] != settings)
            _world.Fail($"member {member} at entry {index} has {settings}, another had {_settings[index]}");
    }

    private uint HashOf(MvccView view)
    {
        var hash = 0u;
        var cursor = view.Seek([0], [0], Revision.Zero);
        while (cursor.MoveNext())
        {
            _value.Clear();
            view.CopyKeyValue(cursor.Version, _value);
            hash = Crc32C.Append(Crc32C.Append(hash, cursor.Key), _value.WrittenSpan);
        }

        return hash;
    }
}
