using System.Linq;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Takes a member from a suspected store to a sound one, by the <see cref="RepairRules"/>. It asks the peers in rounds,
/// each with a <see cref="StoreFetch"/>. Its host calls <see cref="Next"/> about ten times a second, and carries the
/// steps out. One thread at a time.
/// </summary>
/// <remarks>
/// <code>
///             damage is confirmed              OnSurveyed            a fetch is confirmed
/// Watching ─────────────────────► Surveying ─────────────► Asking ───────────────────────► Ended
///     ▲                                                      │
///     └────────────── no peer has helped: a pause ───────────┘
/// </code>
/// After <see cref="BeginRoundAmong"/>, the store is sound but differs, and the driver ends with its first round.
/// </remarks>
/// <param name="target">Receives the store.</param>
/// <param name="damage">What the target knows of its store.</param>
/// <param name="agreements">The member's comparisons with the voters, which go on during a round.</param>
/// <param name="record">The recent repairs.</param>
/// <param name="history">Returns the ID of this member's history, or 0 if it knows none.</param>
public sealed class RepairDriver(
    IRepairTarget target,
    KnownDamage damage,
    PeerAgreements agreements,
    RepairRecord record,
    Func<ulong> history
)
{
    private readonly Queue<MemberId> _donors = new();
    private readonly List<string> _problems = [];
    private IReadOnlyCollection<MemberId>? _majority;
    private IReadOnlyList<DonorFacts> _surveyed = [];
    private Stage _stage;
    private StoreFetch? _fetch;
    private bool _isDonorAsked;
    private Instant? _firstRound;
    private Instant _nextRound;
    private TimeSpan _pause;
    private string _lastProblem = "";

    private enum Stage
    {
        Watching = 0,
        Surveying,
        Asking,
        Ended,
    }

    /// <summary>True if the member neither votes nor serves during the repair.</summary>
    public bool IsStoreless => target is StorelessNode;

    private RepairCause Cause => _majority is null ? RepairCause.Damage : RepairCause.Takeover;

    private bool NeedsStore => Cause == RepairCause.Takeover || damage.IsConfirmed;

    /// <summary>
    /// Call this first if the member's state differs from that of these members after a takeover from etcd. The disk is
    /// not at fault then, so the record of repairs neither counts nor limits the round.
    /// </summary>
    public void BeginRoundAmong(IReadOnlyCollection<MemberId> majority)
    {
        Check.That(_stage == Stage.Watching && !IsStoreless, "only a new driver of a running member is outvoted");
        _majority = majority;
        _stage = Stage.Surveying;
    }

    public RepairStep Next(Instant now)
    {
        Check.That(_stage != Stage.Ended, "a driver takes no step after its last one");
        Check.That(_fetch is null || _stage == Stage.Asking, "a store is fetched only within a round");
        return _stage switch
        {
            Stage.Watching => Watch(now),
            Stage.Surveying => RepairStep.Survey.Peers,
            _ => _fetch is null ? BeginFetch(now) : Follow(_fetch, now),
        };
    }

    /// <summary>Call this after the step <see cref="RepairStep.Survey"/>.</summary>
    public void OnSurveyed(IReadOnlyList<DonorFacts> peers)
    {
        Check.That(_stage == Stage.Surveying, "the peers are surveyed once for each round");
        Check.That(_donors.Count == 0 && _problems.Count == 0, "a round begins with nothing of the last one");
        _stage = Stage.Asking;
        peers = [.. peers.Select(peer => peer with { IsInMajority = _majority?.Contains(peer.Id) })];
        _surveyed = peers;
        if (peers.Count == 0)
            _problems.Add(
                IsStoreless
                    ? "no peer with a store has connected"
                    : $"there is no other member; {Remedies.SaveReadableKeys}"
            );
        foreach (var peer in RepairRules.InOrderOfAsking(peers))
        {
            if (RepairRules.RefusalToAsk(peer, peers) is { } refusal)
                _problems.Add($"member {peer.Id}: {refusal}");
            else
                _donors.Enqueue(peer.Id);
        }
    }

    private RepairStep Watch(Instant now)
    {
        if (damage.Cause is null)
        {
            _firstRound = null;
            _pause = TimeSpan.Zero;
            _lastProblem = "";
            return RepairStep.Keep.OwnStore;
        }

        if (!damage.IsConfirmed || (_firstRound is not null && now < _nextRound))
            return RepairStep.Wait.Briefly;
        _firstRound ??= now;
        // The operator may have removed the record.
        record.Load();
        if (RepairRules.RefusalToRepair(record.Count, record.Path) is { } refusal)
        {
            _problems.Add(refusal);
            return EndRound(now);
        }

        _stage = Stage.Surveying;
        return RepairStep.Survey.Peers;
    }

    private RepairStep BeginFetch(Instant now)
    {
        if (!NeedsStore || !_donors.TryDequeue(out var donor))
            return EndRound(now);
        _fetch = new StoreFetch(donor, Cause, history());
        _isDonorAsked = false;
        target.Expect(_fetch);
        return RepairStep.Wait.Briefly;
    }

    private RepairStep Follow(StoreFetch fetch, Instant now)
    {
        fetch.GiveUpIfStalled(now);
        if (RefusalSinceSurvey(fetch.Donor) is { } refusal)
            fetch.Fail(refusal);
        switch (fetch.Stage)
        {
            // A leader's snapshot may have overtaken the call. The donor's consent is needed all the same.
            case not (FetchStage.Planned or FetchStage.Failed) when !_isDonorAsked:
                _isDonorAsked = true;
                return new RepairStep.Ask(fetch);
            case FetchStage.Confirmed:
                return Finish(fetch);
            case FetchStage.Failed:
                _problems.Add($"member {fetch.Donor}: {fetch.Problem}");
                _fetch = null;
                return BeginFetch(now);
            default:
                return RepairStep.Wait.Briefly;
        }
    }

    /// <summary>A round may take minutes, and a difference counts whenever it is seen (DAMAGE-5).</summary>
    private string? RefusalSinceSurvey(MemberId donor)
    {
        if (agreements.With(donor) != Agreement.Differs)
            return null;
        var differing = _surveyed.First(peer => peer.Id == donor) with { Agreement = Agreement.Differs };
        return RepairRules.RefusalToAsk(differing, [.. _surveyed.Where(peer => peer.Id != donor), differing]);
    }

    /// <summary>Counts the repair first, so that an installation that keeps failing counts, too.</summary>
    private RepairStep Finish(StoreFetch fetch)
    {
        try
        {
            if (Cause == RepairCause.Damage)
                record.Add();
        }
        catch (StorageException failed)
        {
            fetch.Fail(failed.Message);
            return RepairStep.Wait.Briefly;
        }

        _stage = Stage.Ended;
        return new RepairStep.Install(fetch);
    }

    private RepairStep EndRound(Instant now)
    {
        var problem = string.Join("; ", _problems);
        if (Cause == RepairCause.Takeover)
            return GiveUp(problem);
        Check.That(_firstRound is not null, "a round begins only after damage is confirmed");
        _problems.Clear();
        _donors.Clear();
        _stage = Stage.Watching;
        _pause = RepairRules.PauseAfterRound(_pause, IsStoreless);
        _nextRound = now + _pause;
        if (!damage.IsConfirmed)
            return RepairStep.Wait.Briefly;
        if (RepairRules.GivesUp(IsStoreless, asked: now - _firstRound.Value))
            return GiveUp(problem);

        var isNew = problem != _lastProblem;
        _lastProblem = problem;
        return isNew ? new RepairStep.Report(problem) : RepairStep.Wait.Briefly;
    }

    private RepairStep.GiveUp GiveUp(string problem)
    {
        _stage = Stage.Ended;
        return new RepairStep.GiveUp(problem);
    }
}
