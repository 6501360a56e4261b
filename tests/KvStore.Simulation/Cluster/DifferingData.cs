using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Lets one founder begin with other data, as after a restore from the wrong backup, and checks that no repair spreads
/// it (DAMAGE-5). The difference is a record that only the digests and this checker see.
/// </summary>
internal sealed class DifferingData(NodeRun run)
{
    private readonly HashSet<(MemberId Member, MemberId Voter)> _seen = [];
    private readonly HashSet<(SimulatedProcess Donor, MemberId Asker)> _asked = [];
    private readonly HashSet<MemberId> _forgetful = [];
    private readonly HashSet<MemberId> _storeless = [];
    private NodeMember? _odd;

    /// <summary>
    /// True once a snapshot has changed who has the other data. Earlier comparisons are then out of date.
    /// </summary>
    private bool _hasMoved;

    public bool IsInUse => _odd is not null;

    private static ReadOnlySpan<byte> Record => "mdiffers"u8;

    public static IReadOnlyList<DigestPoint> DigestOf(NodeMember member)
    {
        var digest = member.Node!.Applied.Digest;
        return HasOtherData(member)
            ? [.. digest.Select(static point => point with { Checksum = ~point.Checksum })]
            : digest;
    }

    /// <summary>Call this before the member's first start.</summary>
    public void GiveTo(NodeMember founder)
    {
        run.World.Sometimes("fault: a member's data differs");
        _odd = founder;
        var batch = new StoreBatch();
        batch.Put(Record, "other"u8);
        using var store = founder.Stores.Open(run.Options.StoreDirectory + "/db-0");
        store.Write(batch);
        store.Flush();
    }

    public void OnSeen(NodeMember member, MemberId voter) => _seen.Add((member.Id, voter));

    public void OnSeenStoreless(MemberId member) => _storeless.Add(member);

    /// <summary>A disk that fails calls, or is full, may lose what its member has seen.</summary>
    public void OnDiskFault(NodeMember member) => _forgetful.Add(member.Id);

    public void OnStoreChanged(NodeMember member) => _hasMoved |= HasOtherData(member) != (member == _odd);

    /// <summary>
    /// The odd member may give its store only if nobody can know better, and nobody is left to compare with.
    /// </summary>
    public void OnAsked(NodeMember donor, NodeMember asker, bool isOlder, bool gives)
    {
        _asked.Add((donor.Process!, asker.Id));
        if (donor != _odd || _hasMoved)
            return;
        run.World.Sometimes("the member that differs was asked for its store");
        if (!gives)
            return;
        var members = donor.Node!.Status.Members;
        var voters = members
            .Where(member => !member.IsLearner && member.Id != donor.Id)
            .Select(static member => member.Id)
            .ToList();
        bool NeedsStore(MemberId voter) =>
            isOlder ? voter == asker.Id || _storeless.Contains(voter) : _asked.Contains((donor.Process!, voter));

        if (Remembers(asker.Id, donor.Id) || (!isOlder && voters.Exists(voter => Remembers(donor.Id, voter))))
            run.World.Fail($"DAMAGE-5: member {donor.Id} was seen to differ, and gives its store to {asker.Id}");
        else if (!voters.TrueForAll(NeedsStore))
            run.World.Fail($"DAMAGE-5: member {donor.Id} gives its store to {asker.Id} before it is compared");
    }

    private static bool HasOtherData(NodeMember member) => member.Stores.Contains(member.StorePath!, Record);

    private bool Remembers(MemberId member, MemberId voter) =>
        _seen.Contains((member, voter)) && !_forgetful.Contains(member);
}
