using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Protocol.Starts;
using Microsoft.AspNetCore.Builder;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Server;

/// <summary>
/// Runs a member without data: asks the other members, and does what <see cref="StartRules"/> decide, until the member
/// may start or is refused. While it waits to found, it answers peers. It writes no file but a fence, so a process that
/// is killed begins anew.
/// </summary>
internal sealed class EmptyStart
{
    private static readonly TimeSpan _logInterval = TimeSpan.FromSeconds(30);

    /// <summary>Twice the longest backoff with which members redial a peer.</summary>
    private static readonly TimeSpan _quietTime = TimeSpan.FromSeconds(2);

    /// <summary>How long a joining member tries to reach its cluster. Its supervisor then starts it again.</summary>
    private static readonly TimeSpan _joinTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _joinRetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly ServerParts _parts;
    private readonly InitialState _state;
    private readonly BootstrapPlan? _founding;
    private readonly PeerSurvey _survey;
    private readonly DirectoryFence _directory;
    private WebApplication? _listener;
    private volatile bool _hasSeenData;
    private long _quietSince;
    private long? _oldMemberSilentSince;
    private string? _loggedReason;
    private long _loggedAt;

    /// <summary>Unlike those of the parts, <paramref name="options"/> list the members that discovery found.</summary>
    public EmptyStart(ServerParts parts, ServerOptions options)
    {
        (_parts, Options) = (parts, options);
        _state = options.AutoStart is null ? InitialState.New : InitialState.Auto;
        _founding = Bootstrap.FoundingPlan(options);
        _survey = PeerSurvey.OfInitialCluster(options);
        _survey.Request.AtOnce = options.AutoStart is null;
        _survey.FollowsListOf = report => MayBeOwnCluster(report.Cluster);
        if (options.JoinsExistingCluster)
        {
            _state = InitialState.Existing;
            _survey.AnswerTimeout = GrpcChannelOptions.ConnectTimeoutDefault;
            // The cluster may have no majority until this member has joined.
            _survey.TimeoutAfterData = options.ElectionTimeout / 2;
        }

        _directory = NodeSetup.FenceOf(parts);
        if (_founding is null || _directory.StoredWithoutLog is not { } fence || !FenceRules.Concerns(fence, _founding))
            return;
        foreach (var witness in fence.Witnesses)
            _survey.Add(name: "", witness.Split(','));
    }

    private ServerOptions Options { get; }

    private bool AllowsFounding => Options.AutoStart is not { AllowsFounding: false };

    public static string Describe(string reason) => $"the member has no data and waits: {reason}";

    /// <param name="hasLog">Looks whether the data directory has a log now.</param>
    /// <param name="stop">Ends the wait with an exception.</param>
    public async Task<BootstrapPlan> PlanAsync(Func<bool> hasLog, CancellationToken stop)
    {
        if (Options.AutoStart is { HasMutualTls: true })
            _listener = await ListenAsync(stop);
        try
        {
            var plan = await WaitForPlanAsync(hasLog, stop);
            _parts.Probes.Reason = "the member is starting";
            if (_state == InitialState.Auto)
                LogStart(plan);
            return plan;
        }
        finally
        {
            await Listeners.StopAsync(_listener);
        }
    }

    private Task<WebApplication> ListenAsync(CancellationToken stop) =>
        PeerEndpoint.ListenAsync(_parts, new EmptyPeer(PeerCallNames.Report, Report, OnDialled), stop);

    private byte[] Report() =>
        new MemberReport
        {
            Kind = Kind.Empty,
            Cluster = _founding?.Cluster.Value ?? 0,
            Member = _founding?.Self.Value ?? 0,
            AllowsFounding = AllowsFounding,
            HasSeenData = _hasSeenData,
        }.ToByteArray();

    private void OnDialled(PeerHandshake peer)
    {
        Volatile.Write(ref _quietSince, Stopwatch.GetTimestamp());
        // A founding member is asked anyway, and may advertise its URLs in another spelling than --initial-cluster.
        var isFounder = _founding is not null && _founding.Members.Any(founder => founder.Id == peer.From);
        if (!isFounder && MayBeOwnCluster(peer.Cluster.Value))
            _survey.Add(name: "", peer.FromUrls);
    }

    // A stranger's peers must not become witnesses of a founder's fence, which would then outlast its cause.
    // With auto, any cluster may be the one to join, because a restore changes the cluster ID.
    private bool MayBeOwnCluster(ulong cluster) =>
        _state == InitialState.Auto || (_state == InitialState.New && cluster == _founding?.Cluster.Value);

    private async Task<BootstrapPlan> WaitForPlanAsync(Func<bool> hasLog, CancellationToken stop)
    {
        var since = Stopwatch.GetTimestamp();
        Volatile.Write(ref _quietSince, since);
        while (true)
        {
            var isOverdue = _state == InitialState.Existing && Stopwatch.GetElapsedTime(since) >= _joinTimeout;
            _survey.LooksForEtcd = _state == InitialState.New || isOverdue;
            var peers = await _survey.AskAllAsync(stop);
            if (hasLog())
                throw new StartException($"data has appeared in {Options.DataDirectory}; start the member again");
            _hasSeenData |= peers.Any(static peer => peer.Kind is Kind.HasData or Kind.OlderRelease);
            switch (await DecideAsync(FactsOf(peers, isOverdue), stop))
            {
                case StartDecision.Start start:
                    return start.Plan;
                case StartDecision.Refuse { Fence: null } refusal:
                    throw new StartException(refusal.Reason);
                case StartDecision.Refuse refusal:
                    throw new FencedException(refusal.Reason, refusal.IsRemoved);
                case StartDecision.Replace replace:
                    if (await AskToReplaceAsync(replace, stop) is { } error)
                        await WaitAsync(new(WaitReasons.Refused(error), IsOldMemberSilent: true), peers, stop);
                    break;
                case StartDecision.Wait when _state == InitialState.Existing:
                    await Task.Delay(_joinRetryDelay, stop);
                    break;
                case StartDecision.Wait wait:
                    await WaitAsync(wait, peers, stop);
                    break;
            }
        }
    }

    private async Task<StartDecision> DecideAsync(StartFacts facts, CancellationToken stop)
    {
        while (true)
        {
            var decision = _directory.Decide(facts);
            if (decision is not StartDecision.Resolve { Member: var member })
                return decision;
            facts.Resolved[member.Id] = await Bootstrap.NameOfAsync(Options, member.PeerUrls, _parts.Logger, stop);
        }
    }

    private async Task WaitAsync(StartDecision.Wait wait, IReadOnlyList<AskedPeer> peers, CancellationToken stop)
    {
        if (_state == InitialState.New)
            _listener ??= await ListenAsync(stop);
        await _parts.Probes.StartAsync(Describe(wait.Reason));
        _oldMemberSilentSince = wait.IsOldMemberSilent ? _oldMemberSilentSince ?? Stopwatch.GetTimestamp() : null;
        Show(wait.Reason, peers);
        // Ask more often than elections happen, so that all founding members take part in the first one.
        await Task.Delay(Options.ElectionTimeout / 2, stop);
    }

    private StartFacts FactsOf(IReadOnlyList<AskedPeer> peers, bool isOverdue) =>
        new()
        {
            State = _state,
            DataDirectory = Options.DataDirectory,
            Name = Options.Name,
            PeerUrls = _survey.OwnUrls,
            Founding = _founding,
            AllowsFounding = AllowsFounding,
            ReplaceAfter = Options.AutoStart?.ReplaceAfter ?? TimeSpan.MaxValue,
            IsOverdue = isOverdue,
            Peers = peers,
            HasSeenData = _hasSeenData,
            IsQuiet = _listener is null || Stopwatch.GetElapsedTime(Volatile.Read(ref _quietSince)) >= _quietTime,
            OldMemberSilentFor = _oldMemberSilentSince is { } since ? Stopwatch.GetElapsedTime(since) : TimeSpan.Zero,
        };

    /// <summary>After a success, the next survey finds the successor as a learner that has never run.</summary>
    private Task<string?> AskToReplaceAsync(StartDecision.Replace replace, CancellationToken stop)
    {
        var request = new ReplaceRequest
        {
            Name = Options.Name,
            PeerUrls = { _survey.OwnUrls },
            OldMember = replace.Old.Value,
        };
        return ReplacementCall.AskAsync(replace.Leader.Urls, request, TlsSetup.ForPeers(Options), stop);
    }

    private void Show(string reason, IReadOnlyList<AskedPeer> peers)
    {
        if (reason == _loggedReason && Stopwatch.GetElapsedTime(_loggedAt) < _logInterval)
            return;
        _loggedReason = reason;
        _loggedAt = Stopwatch.GetTimestamp();
        var errors = peers
            .Where(static peer => peer.Error is not null)
            .Select(static peer => $"{peer.Name}: {peer.Error}");
        _parts.Logger.Warn(
            Describe(reason),
            [("data-dir", Options.DataDirectory), ("errors", string.Join("; ", errors)), .. Options.RepairAdviceFields]
        );
    }

    private void LogStart(BootstrapPlan plan)
    {
        (string, object?)[] fields = [("member-id", plan.Self.ToString()), ("cluster-id", plan.Cluster.ToString())];
        if (plan.IsFounder)
            _parts.Logger.Info("the member has never run, and starts as a founding member", fields);
        else if (Replacements.IsSuccessorId(plan.Self, _survey.OwnUrls))
            _parts.Logger.Warn(
                "the member has lost its data and replaces its old member; it joins as a learner",
                fields
            );
        else
            _parts.Logger.Info("the member has never run, and joins the cluster that has added it", fields);
    }
}
