using System.Diagnostics;
using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform;
using KvStore.Protocol.Starts;
using Microsoft.AspNetCore.Builder;
using static KvStore.Node.StartDecision;

namespace KvStore.Server;

/// <summary>
/// Runs a member without data: asks the other members, and does what <see cref="StartRules"/> decide, until the member
/// may start or is refused. While it waits to found, it answers peers. It writes no file but a fence, so a process that
/// is killed begins anew.
/// </summary>
internal sealed class EmptyStart
{
    /// <summary>Twice the longest backoff with which members redial a peer.</summary>
    private static readonly TimeSpan _quietTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan _joinRetryDelay = TimeSpan.FromMilliseconds(200);

    private readonly ServerParts _parts;
    private readonly PeerSurvey _survey;
    private readonly EmptyMember _member;
    private WebApplication? _listener;
    private long _quietSince;

    /// <summary>
    /// Unlike the options in <paramref name="parts"/>, <paramref name="options"/> include the members that discovery
    /// found.
    /// </summary>
    public EmptyStart(ServerParts parts, ServerOptions options)
    {
        (_parts, Options) = (parts, options);
        _survey = PeerSurvey.OfInitialCluster(options);
        _survey.Request.AtOnce = options.AutoStart is null;
        if (options.JoinsExistingCluster)
        {
            _survey.AnswerTimeout = GrpcChannelOptions.ConnectTimeoutDefault;
            // Do not wait long for silent peers, because the cluster may have no majority until this member has joined.
            _survey.TimeoutAfterData = options.ElectionTimeout / 2;
        }

        var stateUnlessJoining = options.AutoStart is null ? InitialState.New : InitialState.Auto;
        var flags = new StartFacts
        {
            State = options.JoinsExistingCluster ? InitialState.Existing : stateUnlessJoining,
            DataDirectory = options.DataDirectory,
            Name = options.Name,
            PeerUrls = _survey.OwnUrls,
            Founding = Bootstrap.FoundingPlan(options),
            AllowsFounding = options.AutoStart is not { AllowsFounding: false },
            FoundingRecord = options.JoinsExistingCluster ? null : new FoundingRecord(options).Find(),
            ReplaceAfter = options.AutoStart?.ReplaceAfter ?? TimeSpan.MaxValue,
            Peers = [],
        };
        _member = new EmptyMember(flags, NodeSetup.FenceOf(parts));
        _survey.FollowsListOf = report => _member.MayBeOwnCluster(report.Cluster);
        foreach (var urls in _member.Objectors())
            _survey.Add(name: "", urls);
    }

    private ServerOptions Options { get; }

    private StartFacts Facts => _member.Facts;

    public static string Describe(string reason) => $"the member has no data and waits: {reason}";

    /// <param name="hasLog">Looks whether the data directory has a log now.</param>
    /// <param name="stop">Ends the wait with an exception.</param>
    public async Task<BootstrapPlan> PlanAsync(Func<bool> hasLog, CancellationToken stop)
    {
        await CheckOwnUrlsAsync(stop);
        if (Options.AutoStart is { HasMutualTls: true })
            _listener = await ListenAsync(stop);
        try
        {
            var plan = await WaitForPlanAsync(hasLog, stop);
            _parts.Probes.Reason = "the member is starting";
            if (Facts.State == InitialState.Auto)
                LogStart(plan);
            return plan;
        }
        finally
        {
            await Listeners.StopAsync(_listener);
        }
    }

    /// <summary>Checks that --initial-cluster and the advertised peer URLs agree, resolving host names.</summary>
    private async Task CheckOwnUrlsAsync(CancellationToken stop)
    {
        if (Bootstrap.IsDiscovered(Options) || !Options.InitialCluster.TryGetValue(Options.Name, out var own))
            return;
        var difference = OwnUrls.Difference(Options.Name, own, Options.AdvertisePeer);
        if (difference is not null && !await IsAtAsync(own, Options.AdvertisePeer, stop))
            throw new StartException(difference);
    }

    private Task<WebApplication> ListenAsync(CancellationToken stop) =>
        PeerEndpoint.ListenAsync(_parts, new EmptyPeer(PeerCallNames.Report, Report, OnDialled), stop);

    private byte[] Report() => _member.Report().ToByteArray();

    private void OnDialled(PeerHandshake peer)
    {
        Volatile.Write(ref _quietSince, Stopwatch.GetTimestamp());
        _survey.OnDialled(peer);
        // A founding member is asked anyway, and may advertise its URLs in another spelling than --initial-cluster.
        var isFounder = Facts.Founding is { } plan && plan.Members.Any(founder => founder.Id == peer.From);
        if (!isFounder && _member.MayBeOwnCluster(peer.Cluster.Value))
            _survey.Add(name: "", peer.FromUrls);
    }

    private async Task<BootstrapPlan> WaitForPlanAsync(Func<bool> hasLog, CancellationToken stop)
    {
        Volatile.Write(ref _quietSince, Stopwatch.GetTimestamp());
        while (true)
        {
            _member.BeginSurvey(_parts.Clock.Now);
            _survey.LooksForEtcd = Facts.State == InitialState.New || Facts.IsOverdue;
            var peers = await _survey.AskAllAsync(stop);
            if (hasLog())
                throw new StartException($"data has appeared in {Options.DataDirectory}; start the member again");
            var isQuiet = _listener is null || Stopwatch.GetElapsedTime(Volatile.Read(ref _quietSince)) >= _quietTime;
            _member.EndSurvey(peers, isQuiet, _parts.Clock.Now);
            switch (await DecideAsync(stop))
            {
                case Start start:
                    return start.Plan;
                case Refuse { Fence: null } refusal:
                    throw new StartException(refusal.Reason);
                case Refuse refusal:
                    throw new FencedException(refusal.Reason, refusal.IsRemoved);
                case Replace replace:
                    await ReplaceAsync(replace, stop);
                    break;
                case Wait when Facts.State == InitialState.Existing:
                    await Task.Delay(_joinRetryDelay, stop);
                    break;
                case Wait wait:
                    await WaitAsync(wait, stop);
                    break;
            }
        }
    }

    /// <summary>Resolves the names that the rules need. The peers' answers stay, because DNS may be slow.</summary>
    private async Task<StartDecision> DecideAsync(CancellationToken stop)
    {
        while (true)
        {
            var decision = _member.Decide(_parts.Clock.Now);
            if (decision is not Resolve { Member: var member })
                return decision;
            Facts.Resolved[member.Id] = await NameOfAsync(member.PeerUrls, stop);
        }
    }

    /// <summary>The name in --initial-cluster whose URLs have the same addresses as these, or null.</summary>
    private async Task<string?> NameOfAsync(IReadOnlyList<string> urls, CancellationToken stop)
    {
        foreach (var (name, given) in Options.InitialCluster)
        {
            if (await IsAtAsync(urls, given, stop))
                return name;
        }

        return null;
    }

    private Task<bool> IsAtAsync(IReadOnlyList<string> left, IReadOnlyList<string> right, CancellationToken stop)
    {
        var urls = string.Join(',', left.Concat(right));
        void Warn(string error) => _parts.Logger.Warn("failed to resolve URL Host", ("urls", urls), ("error", error));
        return SameMember.IsAtAsync(left, right, SameMember.Patience, Warn, stop);
    }

    private async Task WaitAsync(Wait wait, CancellationToken stop)
    {
        if (Facts.State == InitialState.New)
            _listener ??= await ListenAsync(stop);
        // A script may start the other founders only once this one's port is open.
        var mayFound = Facts.State == InitialState.New || Options.AutoStart is { AllowsFounding: true };
        if (mayFound && !Facts.HasSeenData)
            _parts.Sockets.Listen(ClientListeners.ClientUrls, ClientListeners.HttpUrls);
        await _parts.Probes.ShowWaitAsync(Describe(wait.Reason), Facts.Peers);
        // Ask more often than elections happen, so that all founding members take part in the first one.
        await Task.Delay(Options.ElectionTimeout / 2, stop);
    }

    /// <summary>After a success, the next survey finds the successor as a learner that has never run.</summary>
    private async Task ReplaceAsync(Replace replace, CancellationToken stop)
    {
        var request = new ReplaceRequest
        {
            Name = Options.Name,
            PeerUrls = { _survey.OwnUrls },
            OldMember = replace.Old.Value,
        }.ToByteArray();
        try
        {
            var leader = replace.Leader.Urls;
            var tls = TlsSetup.ForPeers(Options);
            await PeerNetwork.AskAsync(leader, ReplacementCall.Method, request, tls, ReplacementCall.Timeout, stop);
        }
        catch (GrpcException refused)
        {
            stop.ThrowIfCancellationRequested();
            await WaitAsync(new Wait(WaitReasons.Refused(refused.Message)), stop);
        }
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
