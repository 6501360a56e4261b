using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc.Client;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Protocol.Starts;
using Microsoft.AspNetCore.Builder;
using Kind = KvStore.Protocol.Starts.MemberReport.Types.Kind;

namespace KvStore.Server;

/// <summary>
/// Runs a member without data under --initial-cluster-state=auto: asks the other members again and again, and does what
/// <see cref="StartRules"/> decide, until the member may start. Meanwhile it answers peers and health probes. It writes
/// no file but a fence, so a process that is killed begins anew.
/// </summary>
internal sealed class AutoStart
{
    private static readonly TimeSpan _logInterval = TimeSpan.FromSeconds(30);

    /// <summary>Twice the longest backoff with which members redial a peer.</summary>
    private static readonly TimeSpan _quietTime = TimeSpan.FromSeconds(2);

    private readonly ServerParts _parts;
    private readonly AutoStartSettings _settings;
    private readonly IReadOnlyList<string> _ownUrls;
    private readonly BootstrapPlan? _founding;
    private readonly TlsClientOptions? _tls;
    private readonly PeerSurvey _survey;
    private readonly DirectoryFence _directory;
    private volatile bool _hasSeenData;
    private long _quietSince;
    private long? _oldMemberSilentSince;
    private string? _loggedReason;
    private long _loggedAt;

    public AutoStart(ServerParts parts, AutoStartSettings settings)
    {
        _parts = parts;
        _settings = settings;
        var listed = Options.InitialCluster.GetValueOrDefault(Options.Name);
        _ownUrls = MemberIdentity.Ordered(listed ?? Options.AdvertisePeer);
        _founding = listed is null ? null : Bootstrap.FoundingPlan(Options);
        _tls = TlsSetup.ForPeers(Options);
        _survey = new PeerSurvey(Options, _ownUrls, _tls);
        foreach (var (name, urls) in Options.InitialCluster)
            _survey.Add(name, urls);
        _directory = NodeSetup.FenceOf(Options);
        if (_founding is null || _directory.StoredWithoutLog is not { } fence || !FenceRules.Concerns(fence, _founding))
            return;
        foreach (var witness in fence.Witnesses)
            _survey.Add(name: "", witness.Split(','));
    }

    private ServerOptions Options => _parts.Options;

    /// <param name="hasLog">Looks whether the data directory has a log now.</param>
    /// <param name="stop">Ends the wait with an exception.</param>
    public async Task<BootstrapPlan> PlanAsync(Func<bool> hasLog, CancellationToken stop)
    {
        await _parts.Probes.StartAsync(Describe(WaitReasons.Asking));
        if (_founding is not null)
            await Bootstrap.CheckOwnUrlsAsync(Options, _parts.Logger, stop);
        var listener = _settings.HasMutualTls ? await ListenAsync(stop) : null;
        try
        {
            var plan = await WaitForPlanAsync(hasLog, stop);
            _parts.Probes.Reason = "the member is starting";
            LogStart(plan);
            return plan;
        }
        finally
        {
            await Listeners.StopAsync(listener);
        }
    }

    private Task<WebApplication> ListenAsync(CancellationToken stop)
    {
        var peer = new EmptyPeer(ReportInquiry.Method, Report, OnDialled);
        var table = new GrpcServiceTable();
        peer.Register(table);
        var middleware = new GrpcMiddlewareOptions { Stopping = stop };
        return PeerEndpoint.ListenAsync(_parts, pipeline =>
            pipeline.UseGrpc(table, middleware).Run(peer.RefuseStreamAsync)
        );
    }

    private byte[] Report() =>
        new MemberReport
        {
            Kind = Kind.Empty,
            Cluster = _founding?.Cluster.Value ?? 0,
            Member = _founding?.Self.Value ?? 0,
            AllowsFounding = _settings.AllowsFounding,
            HasSeenData = _hasSeenData,
        }.ToByteArray();

    private void OnDialled(PeerHandshake peer)
    {
        Volatile.Write(ref _quietSince, Stopwatch.GetTimestamp());
        // A founding member is asked anyway, and may advertise its URLs in another spelling than --initial-cluster.
        if (_founding is null || _founding.Members.All(founder => founder.Id != peer.From))
            _survey.Add(name: "", peer.FromUrls);
    }

    private async Task<BootstrapPlan> WaitForPlanAsync(Func<bool> hasLog, CancellationToken stop)
    {
        Volatile.Write(ref _quietSince, Stopwatch.GetTimestamp());
        while (true)
        {
            var peers = await _survey.AskAllAsync(stop);
            if (hasLog())
                throw new StartException($"data has appeared in {Options.DataDirectory}; start the member again");
            _hasSeenData |= peers.Any(static peer => peer.Kind is Kind.HasData or Kind.OlderRelease);
            var decision = Decide(peers);
            if (decision is StartDecision.Start start)
                return start.Plan;
            if (decision is StartDecision.Replace replace)
            {
                if (await AskToReplaceAsync(replace, stop) is not { } error)
                    continue;
                decision = new StartDecision.Wait(WaitReasons.Refused(error), IsOldMemberSilent: true);
            }

            var wait = (StartDecision.Wait)decision;
            _oldMemberSilentSince = wait.IsOldMemberSilent ? _oldMemberSilentSince ?? Stopwatch.GetTimestamp() : null;
            Show(wait.Reason, peers);
            // Ask more often than elections happen, so that all founding members take part in the first one.
            await Task.Delay(Options.ElectionTimeout / 2, stop);
        }
    }

    /// <summary>
    /// While the member waits, its founding is judged, so that a later process does not found what this one has seen.
    /// </summary>
    private StartDecision Decide(IReadOnlyList<AskedPeer> peers)
    {
        var decision = StartRules.Decide(FactsOf(peers));
        var plan = decision is StartDecision.Start start ? start.Plan : _founding;
        if (plan is null)
            return decision;
        var empty = new EmptyStart(plan, _founding?.Cluster ?? default, Options.DataDirectory);
        if (_directory.JudgeEmpty(empty, peers) is not { } fence)
            return decision;
        var reason = FencedException.Describe(fence, Options.DataDirectory);
        return decision switch
        {
            StartDecision.Start => new StartDecision.Wait(reason),
            // Only the fence explains why a process that has seen no data waits for members that its flags do not list.
            StartDecision.Wait wait when !_hasSeenData => wait with { Reason = $"{wait.Reason}. Earlier: {reason}" },
            _ => decision,
        };
    }

    private StartFacts FactsOf(IReadOnlyList<AskedPeer> peers) =>
        new()
        {
            Name = Options.Name,
            PeerUrls = _ownUrls,
            Founding = _founding,
            Settings = _settings,
            Peers = peers,
            HasSeenData = _hasSeenData,
            IsQuiet = !_settings.HasMutualTls || Stopwatch.GetElapsedTime(Volatile.Read(ref _quietSince)) >= _quietTime,
            OldMemberSilentFor = _oldMemberSilentSince is { } since ? Stopwatch.GetElapsedTime(since) : TimeSpan.Zero,
        };

    /// <summary>After a success, the next survey finds the successor as a learner that has never run.</summary>
    private Task<string?> AskToReplaceAsync(StartDecision.Replace replace, CancellationToken stop)
    {
        var request = new ReplaceRequest
        {
            Name = Options.Name,
            PeerUrls = { _ownUrls },
            OldMember = replace.Old.Value,
        };
        return ReplacementCall.AskAsync(replace.Leader.Urls, request, _tls, stop);
    }

    private void Show(string reason, IReadOnlyList<AskedPeer> peers)
    {
        _parts.Probes.Reason = Describe(reason);
        if (reason == _loggedReason && Stopwatch.GetElapsedTime(_loggedAt) < _logInterval)
            return;
        _loggedReason = reason;
        _loggedAt = Stopwatch.GetTimestamp();
        var errors = peers
            .Where(static peer => peer.Error is not null)
            .Select(static peer => $"{peer.Name}: {peer.Error}");
        _parts.Logger.Warn(
            Describe(reason),
            ("data-dir", Options.DataDirectory),
            ("errors", string.Join("; ", errors))
        );
    }

    private static string Describe(string reason) => $"the member has no data and waits: {reason}";

    private void LogStart(BootstrapPlan plan)
    {
        (string, object?)[] fields = [("member-id", plan.Self.ToString()), ("cluster-id", plan.Cluster.ToString())];
        if (plan.IsFounder)
            _parts.Logger.Info("the member has never run, and starts as a founding member", fields);
        else if (Replacements.IsSuccessorId(plan.Self, _ownUrls))
            _parts.Logger.Warn(
                "the member has lost its data and replaces its old member; it joins as a learner",
                fields
            );
        else
            _parts.Logger.Info("the member has never run, and joins the cluster that has added it", fields);
    }
}
