using KvStore.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Ctl;

/// <summary>
/// Finds the members of a cluster, for every command that shows or checks them. It asks the given endpoints, and then
/// the advertised URLs of each member that has not answered there, because those may be unreachable behind a tunnel.
/// The calls of a round run in parallel, so frozen members cost at most one timeout per round. A survey that is read
/// again keeps its connections, and needs only one round. One caller at a time.
/// </summary>
internal sealed class MemberSurvey(KvClientOptions options, TimeProvider time) : IDisposable
{
    private readonly List<MemberVisit> _visits = [];
    private readonly MemberAddresses _addresses = new(options.Endpoints);
    private ulong? _clusterId;
    private List<MemberVisit> _given = [];
    private List<(Member Member, MemberVisit? Visit)> _chosen = [];
    private List<MemberVisit> _strays = [];

    /// <summary>The last known members. They stay if no server lists them.</summary>
    public IReadOnlyList<Member> Members { get; set; } = [];

    /// <summary>Whether a server has listed the members in the last reading.</summary>
    public bool HasFreshList { get; private set; }

    /// <summary>The readings of --endpoints.</summary>
    public IEnumerable<MemberReading> Given => _given.Select(static visit => visit.Reading);

    /// <summary>The visits of all members and of the given endpoints.</summary>
    public List<MemberVisit> Watched =>
        [.. _chosen.Select(static pair => pair.Visit).OfType<MemberVisit>().Union(_given)];

    /// <summary>The visits at which a server of this cluster has given its status.</summary>
    public List<MemberVisit> Compared =>
        Watched.FindAll(visit => visit.Reading.Status is { } status && status.Header.ClusterId == _clusterId);

    /// <summary>Finds the members. <paramref name="ask"/> puts the caller's questions to one address.</summary>
    /// <exception cref="ArgumentException">A given endpoint is invalid.</exception>
    public async Task<ExaminedCluster> ReadAsync(Func<MemberVisit, Task> ask)
    {
        _given = VisitsAt(options.Endpoints);
        var first = _given.Union(AdvertisedVisits()).ToList();
        await Task.WhenAll(first.Select(ask));
        ChooseList(first);
        var advertised = AdvertisedVisits();
        await Task.WhenAll(advertised.Except(first).Select(ask));
        foreach (var unused in _visits.Except(_given).Except(advertised).ToList())
        {
            _visits.Remove(unused);
            unused.Dispose();
        }

        ChooseVisits();
        return Facts();
    }

    /// <summary>The latest readings of the members that <see cref="ReadAsync"/> has found.</summary>
    public ExaminedCluster Facts() =>
        new(
            time.GetUtcNow(),
            [
                .. _chosen.Select(pair => new ExaminedMember(pair.Member, pair.Visit?.Reading)
                {
                    IsForeign = IsForeign(pair.Visit?.Reading),
                    IsGiven = _given.Contains(pair.Visit!),
                }),
            ],
            [.. _strays.Select(static visit => visit.Reading)]
        )
        {
            Compared = [.. Compared.Select(static visit => visit.Reading)],
        };

    public void Dispose() => _visits.ForEach(static visit => visit.Dispose());

    private List<MemberVisit> VisitsAt(IEnumerable<string> endpoints)
    {
        MemberVisit Add(string endpoint)
        {
            _visits.Add(new MemberVisit(endpoint, options, time));
            return _visits[^1];
        }

        return
        [
            .. endpoints.Select(endpoint => _visits.Find(visit => IsAt(visit, endpoint)) ?? Add(endpoint)).Distinct(),
        ];
    }

    /// <summary>The visits to the members that have not answered completely at a given endpoint.</summary>
    private List<MemberVisit> AdvertisedVisits()
    {
        bool IsComplete(Member member) =>
            Given.Any(reading => reading is { Status: not null, MetricsFailure: null } && IsOf(reading, member));
        return VisitsAt(Members.Where(member => !IsComplete(member)).SelectMany(UrlsOf));
    }

    /// <summary>
    /// Takes the list of the given endpoints. If those are down, a known member's list takes its place.
    /// </summary>
    private void ChooseList(List<MemberVisit> asked)
    {
        var known = asked.Select(static visit => visit.Reading).Where(reading => !IsForeign(reading));
        var lister = BestLister(Given) ?? BestLister(known);
        HasFreshList = lister is not null;
        if (lister is null)
            return;
        Members = lister.Members!;
        _clusterId = lister.Status?.Header.ClusterId;
    }

    /// <summary>
    /// Picks the member list of the cluster that most endpoints belong to: the list with the most members that serve
    /// reads, and of those the newest. The index alone cannot decide, because a member that was forced into a cluster
    /// of its own keeps the cluster's ID, and may be ahead of the majority that it has left.
    /// </summary>
    private static MemberReading? BestLister(IEnumerable<MemberReading> candidates)
    {
        var readings = candidates
            .Where(static reading => reading.Members is not null)
            .GroupBy(static reading => reading.Status?.Header.ClusterId)
            .MaxBy(static cluster => cluster.Count());
        if (readings is null)
            return null;
        var serving = readings.Where(static reading => reading.HasRead).Select(static reading => reading.Id).ToList();
        int ServingIn(MemberReading reading) => reading.Members!.Count(member => serving.Contains(member.ID));
        return readings.MaxBy(reading => (ServingIn(reading), reading.Status?.RaftAppliedIndex ?? 0));
    }

    private void ChooseVisits()
    {
        _chosen =
        [
            .. Members
                .OrderBy(static member => member.Name, StringComparer.Ordinal)
                .Select(member => (member, BestVisit(member))),
        ];
        _strays = _given.FindAll(visit =>
            !_chosen.Exists(pair =>
                pair.Visit == visit
                || IsOf(visit.Reading, pair.Member)
                || (visit.Reading.Id is null && IsAdvertised(visit, pair.Member))
            )
        );
    }

    /// <summary>
    /// Picks the visit (the queries of one address) in which the member itself answered most completely. If it answered
    /// in none, picks a visit to one of its advertised addresses.
    /// </summary>
    private MemberVisit? BestVisit(Member member) =>
        _visits
            .Where(visit => IsOf(visit.Reading, member))
            .MaxBy(static visit => (visit.Reading.Status is not null, visit.Reading.Metrics is not null))
        ?? _visits.Find(visit => IsAdvertised(visit, member));

    private bool IsAdvertised(MemberVisit visit, Member member) => UrlsOf(member).Any(url => IsAt(visit, url));

    private IEnumerable<string> UrlsOf(Member member) =>
        _addresses.Advertised(member, Members).Where(static url => MemberAddresses.TryParse(url) is not null);

    private bool IsOf(MemberReading reading, Member member) => reading.Id == member.ID && !IsForeign(reading);

    private bool IsForeign(MemberReading? reading) =>
        _clusterId is not null && reading?.Status is { } status && status.Header.ClusterId != _clusterId;

    private static bool IsAt(MemberVisit visit, string endpoint) =>
        MemberAddresses.IsSame(visit.Reading.Name, endpoint);
}
