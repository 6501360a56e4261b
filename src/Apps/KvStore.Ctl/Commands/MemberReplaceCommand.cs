using System.Diagnostics;
using KvStore.Client;
using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;
using KvStore.Protocol.Memberships;

namespace KvStore.Ctl;

/// <summary>
/// `member replace` replaces a voting member by a new one. The cluster does the work: the new learner's record names
/// the member to replace, and the leader acts on it. The command only requests the replacement and shows its progress.
/// It can be interrupted and repeated at any time, because it reads the state from the member list.
/// </summary>
internal static class MemberReplaceCommand
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// How long to wait for an answer. After the loss of a leader, a cluster answers again within seconds.
    /// </summary>
    private static readonly TimeSpan _retryTimeout = TimeSpan.FromSeconds(60);

    private static Flag<string> NameFlag =>
        Flag.Text("--name", "", "name of the new member (empty: member-ID, with the ID of the new member)");

    public static CtlCommand Definition { get; } =
        new(
            "replace",
            "Replaces a voting member by a new one in one step; safe to repeat",
            "<memberID or name> <new peer URLs> [options]"
        )
        {
            Example = "member3 https://10.0.0.4:2380 --name member4",
            Flags = () => [NameFlag, RunningSettings.OwnSettings],
            Formats = Formats.All,
            Completes = [Names.Members],
            Run = RunAsync,
        };

    private static async Task RunAsync(Invocation call)
    {
        call.RequireArguments(
            2,
            "member replace needs the ID or name of the old member and the peer URLs of the new one"
        );
        var urls = Urls(call.Arguments[1]);
        using var retrying = new RetryingClient(call, _retryTimeout);
        using var progress = new ReplacementProgress(call.Errors, call.ShowsProgress, call.Environment.Time);
        var isAsked = false;
        IReadOnlyList<ComparedSetting>? settings = null;
        while (true)
        {
            var seen = await retrying.TryCallAsync(client => client.Cluster.ProgressAsync(call.Stopping));
            if (seen is not null)
            {
                retrying.LearnEndpoints(seen);
                var state = ReplacementState.Of(seen, call.Arguments[0], urls);
                if (state.IsDone)
                {
                    progress.End();
                    Report(call, seen, state);
                    return;
                }

                settings ??= await SettingsAsync(call, seen, state);
                isAsked = isAsked || await AskAsync(call, retrying, state, urls, settings);
                progress.Show(state);
            }

            await Task.Delay(_pollInterval, call.Stopping);
        }
    }

    /// <summary>
    /// The running members' settings that the new member needs. Throws if the members disagree, unless the replacement
    /// has begun.
    /// </summary>
    private static async Task<IReadOnlyList<ComparedSetting>> SettingsAsync(
        Invocation call,
        ProgressResponse seen,
        ReplacementState state
    )
    {
        if (call.Value(RunningSettings.OwnSettings) || state.Joining is { Member.Name.Length: > 0 })
            return [];
        var running = await RunningSettings.AskAsync(call, seen, hasOwnSettingsFlag: true);
        var differences = running
            .All.Where(static setting => setting.MustBeAligned)
            .Select(static setting => setting.Text);
        if (state.IsToBeAsked && differences.Any())
            throw running.Refusal(
                differences,
                "Give all members the same values",
                $"To choose the new member's settings yourself, add {RunningSettings.OwnSettings.Name}"
            );
        running.Warn(call);
        return [.. running.All.Where(static setting => setting.CanBeCopied)];
    }

    /// <summary>
    /// Requests the replacement if necessary, and prints how to start the new member if it has not started. True once
    /// the new member is in the member list; false if the request must be retried.
    /// </summary>
    private static async Task<bool> AskAsync(
        Invocation call,
        RetryingClient retrying,
        ReplacementState state,
        string[] urls,
        IReadOnlyList<ComparedSetting> settings
    )
    {
        if (state.Replaced is not null && state.IsToBeAsked)
        {
            var request = new JoinRequest { PeerUrls = { urls }, Replaces = state.Replaced.Member.ID };
            if (
                await retrying.TryCallAsync(client => client.Cluster.JoinAsync(request, call.Stopping))
                is not { } joined
            )
                return false;
            Introduce(call, joined.Member, joined.Members, settings);
            return true;
        }

        if (state.Joining is { Member.Name.Length: 0 } unstarted)
            Introduce(call, unstarted.Member, state.Members, settings);
        return true;
    }

    private static void Introduce(
        Invocation call,
        Member added,
        IReadOnlyList<Member> members,
        IReadOnlyList<ComparedSetting> settings
    )
    {
        if (call.Printer is not SimplePrinter)
            return;
        var name = call.Value(NameFlag) is { Length: > 0 } given ? given : $"member-{added.ID:x}";
        call.Output.Write($"Member {added.ID, 16:x} is added as a learner; start it with\n");
        MemberCommands.WriteEnvironment(call, name, call.Arguments[1], added.ID, members);
        foreach (var setting in settings)
            call.Output.Write($"{setting.Variable}={GoText.Quote(GoText.Of(setting.Common.Value))}\n");
        call.Output.Flush();
    }

    private static void Report(Invocation call, ProgressResponse seen, ReplacementState state)
    {
        if (call.Printer is SimplePrinter)
            call.Output.Write(
                $"Member {state.Joining!.Replaces, 16:x} is replaced by {state.Joining.Member.ID, 16:x} in cluster {seen.Header.ClusterId, 16:x}\n"
            );
        else
            call.Printer.MemberList(new MemberListResponse { Header = seen.Header, Members = { state.Members } });
    }

    private static string[] Urls(string text)
    {
        if (text.Length == 0)
            throw CtlException.BadArguments("member peer urls not provided");
        var urls = text.Split(',').Select(url => GoText.ToUnicode(FoundingFlags.PeerUrl(url)));
        return [.. urls.Order(StringComparer.Ordinal)];
    }
}

/// <summary>
/// The state of a member replacement. It is derived from the member list alone, so that any run of the command can
/// continue the replacement.
/// </summary>
internal sealed record ReplacementState
{
    /// <summary>
    /// Member IDs are random 64-bit numbers, so a shorter hexadecimal word, such as `db1`, is a name.
    /// </summary>
    private const int IdDigitsMin = 12;

    /// <summary>The old member. Null after its removal.</summary>
    public MemberProgress? Replaced { get; private init; }

    /// <summary>The new member. Null before it is added.</summary>
    public MemberProgress? Joining { get; private init; }

    public required IReadOnlyList<Member> Members { get; init; }

    public ulong LastIndex { get; private init; }

    /// <summary>The new member votes, the old one was removed, and the membership change is complete.</summary>
    public bool IsDone { get; private init; }

    /// <summary>
    /// Whether to send the request to replace: the new member is not added yet, or was added without naming the old
    /// one. Also true if another member has the URLs, so that the cluster gives its own error.
    /// </summary>
    public bool IsToBeAsked => Joining is null || Joining.Replaces != Replaced?.Member.ID;

    /// <summary>Throws if the arguments match no current or former member.</summary>
    public static ReplacementState Of(ProgressResponse seen, string oldMember, string[] urls)
    {
        var joining = seen.Members.FirstOrDefault(member =>
            member.Member.PeerURLs.Order(StringComparer.Ordinal).SequenceEqual(urls, StringComparer.Ordinal)
        );
        // Skip the new member, which may have the same name as the old one.
        var replaced = Find(seen.Members.Where(member => member != joining), oldMember);
        var wasReplaced =
            replaced is null
            && joining is { Replaces: > 0 }
            && seen.Removed.Contains(joining.Replaces)
            && IsOrWas(joining.Replaces, oldMember);
        if (replaced is null && !wasReplaced && joining is not null && Find([joining], oldMember) is not null)
            throw CtlException.Failure(
                $"member {oldMember} already uses these peer URLs; give the URLs of the new member"
            );
        if (replaced is null && !wasReplaced)
            throw CtlException.Failure($"no member has the ID or name {oldMember}");
        if (replaced is { Member.IsReadReplica: true })
            throw CtlException.Failure(
                $"member {oldMember} is a read replica; remove it and add a new one with --read-replica"
            );
        if (replaced is { Member.IsLearner: true })
            throw CtlException.Failure($"member {oldMember} is a learner; remove it and add a new one");
        return new ReplacementState
        {
            Replaced = replaced,
            Joining = joining,
            Members = [.. seen.Members.Select(static member => member.Member)],
            LastIndex = seen.LastIndex,
            IsDone = wasReplaced && joining is { Member.IsLearner: false, Changing: false },
        };
    }

    private static MemberProgress? Find(IEnumerable<MemberProgress> members, string idOrName)
    {
        var found = MemberNames.Find(members.Select(static progress => progress.Member), idOrName);
        return members.FirstOrDefault(progress => ReferenceEquals(progress.Member, found));
    }

    /// <summary>
    /// Whether `idOrName` may refer to the removed member with this ID. Long hexadecimal text must equal the ID. Any
    /// other text is accepted as a name, because the cluster forgets the names of removed members.
    /// </summary>
    private static bool IsOrWas(ulong id, string idOrName) =>
        idOrName.Length < IdDigitsMin || !GoNumbers.TryParseHexUInt64(idOrName, out var given, out _) || given == id;
}

/// <summary>
/// A client whose callers may retry after a member failure or an election, until no answer has come for `limit`. It
/// also learns further endpoints from the answers, because the members in --endpoints may be removed.
/// </summary>
internal sealed class RetryingClient(Invocation call, TimeSpan limit) : IDisposable
{
    private readonly HashSet<string> _endpoints = [.. call.ClientOptions.Endpoints];
    private readonly MemberAddresses _addresses = new(call.ClientOptions.Endpoints);
    private KvClient? _learned;
    private long _since = Stopwatch.GetTimestamp();

    /// <summary>Makes one attempt. Returns null after a transient failure.</summary>
    public async Task<T?> TryCallAsync<T>(Func<KvClient, Task<T>> ask)
        where T : class
    {
        try
        {
            var answer = await ask(_learned ?? call.Client);
            _since = Stopwatch.GetTimestamp();
            return answer;
        }
        catch (GrpcException unanswered) when (MayRetry(unanswered) && Stopwatch.GetElapsedTime(_since) < limit)
        {
            return null;
        }
    }

    /// <summary>
    /// Adds the endpoints of voting members, because learners do not answer these calls.
    /// </summary>
    public void LearnEndpoints(ProgressResponse seen)
    {
        var members = seen.Members.Select(static progress => progress.Member);
        var urls = members.Where(static member => !member.IsLearner).SelectMany(_addresses.Safe).ToList();
        if (urls.Count == 0 || urls.TrueForAll(_endpoints.Contains))
            return;
        _endpoints.UnionWith(urls);
        _learned?.Dispose();
        _learned = new KvClient(call.ClientOptions with { Endpoints = [.. _endpoints] });
    }

    public void Dispose() => _learned?.Dispose();

    /// <summary>
    /// Whether an error is transient. A learner's refusal counts as transient, because the learner may be about to be
    /// promoted. An unusable certificate does not.
    /// </summary>
    private bool MayRetry(GrpcException unanswered) =>
        !call.Stopping.IsCancellationRequested
        && unanswered is not KvConfigurationException
        && (unanswered.IsTransient() || unanswered.IsOfLearner());
}
