using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>All that an <see cref="Examination"/> has read.</summary>
/// <param name="Now">When it ended.</param>
/// <param name="Members">By name. Empty if no endpoint gave the list.</param>
/// <param name="Strays">The given endpoints that belong to none of the members.</param>
internal sealed record ExaminedCluster(
    DateTimeOffset Now,
    IReadOnlyList<ExaminedMember> Members,
    IReadOnlyList<MemberReading> Strays
)
{
    /// <summary>The files of `--cert` and `--cacert`, and when they expire.</summary>
    public IReadOnlyList<(string File, DateTimeOffset Expires)> OwnCertificates { get; init; } = [];

    /// <summary>
    /// One for each address at which a server of this cluster has given its status. Several may have the same member
    /// ID.
    /// </summary>
    public IReadOnlyList<MemberReading> Compared { get; init; } = [];

    public Prescriptions Advice => new(this);

    /// <summary>
    /// One for each member that has answered. Without a list of members, those of the given endpoints.
    /// </summary>
    public IEnumerable<MemberReading> Readings =>
        Members.Count > 0
            ? Members.Where(static member => member.HasAnswered).Select(static member => member.Reading!)
            : Strays.Where(static stray => stray.Id is not null).DistinctBy(static stray => stray.Id);

    /// <summary>
    /// Null unless the member is behind. Older releases and etcd say only in their metrics that they send it a
    /// snapshot.
    /// </summary>
    public CatchUpLine? CatchUpOf(ulong id) =>
        CatchUpLines.About(id, Readings.Select(static reading => reading.Status))
        ?? (
            IsNamedBy("etcd_network_snapshot_send_inflights_total", "To", id)
                ? new CatchUpLine(new MemberId(id), "is catching up: it receives a snapshot")
                : null
        );

    /// <summary>True if any member has a sample above zero with this ID in the label.</summary>
    public bool IsNamedBy(string metric, string label, ulong id) =>
        Readings
            .SelectMany(reading => reading.Metrics?.All(metric) ?? [])
            .Any(sample => sample.Value > 0 && sample.Id(label) == id);

    public bool IsLearner(string? name) =>
        Members.Where(member => NameOf(member.Member.ID) == name).ToList() is [_, ..] named
        && named.TrueForAll(static member => member.Member.IsLearner);

    public bool IsReadReplica(string name) =>
        Members.Any(member => NameOf(member.Member.ID) == name && member.Member.IsReadReplica);

    public string NameOf(MemberReading reading) =>
        Members.Count > 0 && reading.Id is { } id ? NameOf(id) : reading.Name.Text;

    /// <summary>A member has no name before its first start.</summary>
    public string NameOf(ulong id) =>
        Members.FirstOrDefault(member => member.Member.ID == id)?.Member.Name is { Length: > 0 } name
            ? name
            : $"{id:x}";
}

/// <summary>
/// A member, and the best reading of its addresses, if it has a usable one. That may be a failure, or the answer of
/// another member.
/// </summary>
internal sealed record ExaminedMember(Member Member, MemberReading? Reading)
{
    /// <summary>
    /// The answer is from another cluster. A member that was founded alone by mistake has the right member ID there.
    /// </summary>
    public bool IsForeign { get; init; }

    /// <summary>The reading is that of one of --endpoints.</summary>
    public bool IsGiven { get; init; }

    public bool HasAnswered => Reading?.Id == Member.ID && !IsForeign;
}
