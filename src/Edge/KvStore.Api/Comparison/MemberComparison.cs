using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using Microsoft.Extensions.Logging;

namespace KvStore.Api;

/// <summary>
/// Compares the members' data, which the same log must make equal (ADR 0067). It collects their hashes, equalizes
/// ("aligns") what may legitimately differ, and finds the first record of a real difference. The corruption check and
/// the takeover act on the result.
/// </summary>
public sealed class MemberComparison(
    IKvNode node,
    NodeCalls calls,
    IPeerCalls peers,
    StateAnswers answers,
    TimeProvider time,
    ILogger logger
)
{
    /// <summary>
    /// The minimum timeout for a peer's answer. A starting member waits only this long for an unconnected peer.
    /// </summary>
    private static readonly TimeSpan _timeoutMin = TimeSpan.FromSeconds(5);

    /// <summary>
    /// A safety limit. The real timeout for peers depends on how long this member's own hashing takes.
    /// </summary>
    private static readonly TimeSpan _timeoutMax = TimeSpan.FromHours(1);

    /// <summary>
    /// A connected peer may take this many times as long to hash as this member, because it serves calls too and may
    /// have a slower disk.
    /// </summary>
    private const int SlownessMax = 4;

    public StateAnswers Answers => answers;

    /// <summary>
    /// Compares only the keys, which needs no leader. Skips members that lag or are compacted to another revision.
    /// </summary>
    /// <returns>Null if this member could not hash its own keys.</returns>
    public async Task<Verdict?> CompareKeysAsync(Revision at, CancellationToken stopping)
    {
        var started = time.GetTimestamp();
        if (await KeysAsync(node.Status.Self, at.Value, stopping).ConfigureAwait(false) is not { } own)
            return null;
        var states = new Dictionary<MemberId, StateHash> { [node.Status.Self] = own };
        var peerTimeout = Task.FromResult(PeerTimeoutSince(started));
        await GatherAsync(states, AskAsync, peerTimeout, stopping).ConfigureAwait(false);
        // No majority agrees, so ask the missing members again: one may have caught up and can break the tie.
        if (new Verdict(node.Status, states).Corrupt is [{ IsNone: true }])
            await GatherAsync(states, AskAsync, peerTimeout, stopping).ConfigureAwait(false);
        return new Verdict(node.Status, states);

        async Task<StateHash?> AskAsync(MemberId member, CancellationToken limit) =>
            await KeysAsync(member, own.Revision, limit).ConfigureAwait(false) is { } state
            && state.Compacted == own.Compacted
                ? state
                : null;
    }

    /// <summary>
    /// Compares the members' whole state at a log entry. If all members answer, and only their password hashes or only
    /// their auth revisions differ, makes those equal. Skips unconnected members.
    /// </summary>
    /// <param name="mark">
    /// The ID of an applied entry at which the members captured their state; zero to propose such an entry.
    /// </param>
    /// <param name="countsCopies">
    /// False after a takeover of etcd's data: a member whose store was copied from another member then does not count
    /// towards a majority.
    /// </param>
    /// <param name="stopping">Ends the comparison.</param>
    /// <returns>Null if a proposal failed, or this member could not hash its own state.</returns>
    public async Task<Verdict?> CompareStateAsync(ulong mark, bool countsCopies, CancellationToken stopping)
    {
        var entry = new MemberAttributes
        {
            HashState = mark == 0 ? (ulong)Random.Shared.NextInt64(1, long.MaxValue) : mark,
        };
        if (
            mark == 0
            && !await ProposeAsync(CommandKind.MemberAttributes, entry).WaitAsync(stopping).ConfigureAwait(false)
        )
            return null;
        // All members hash concurrently, so that no compaction comes in between.
        var started = time.GetTimestamp();
        var states = new Dictionary<MemberId, StateHash>();
        var own = AskAsync(node.Status.Self, stopping);
        await GatherAsync(
                states,
                (member, limit) => member == node.Status.Self ? own : AskAsync(member, limit),
                AfterOwnAsync(),
                stopping
            )
            .ConfigureAwait(false);
        if (!states.ContainsKey(node.Status.Self))
            return null;
        var verdict = new Verdict(node.Status, states);
        if (verdict is not { IsComplete: true, Groups.Count: 1 })
            return verdict;
        if (verdict.NeedsAlignment && !await AlignAsync(verdict, stopping).ConfigureAwait(false))
            return null;
        // Clear a CORRUPT alarm that names no member: stores that releases up to 0.2.1037 took over from etcd may have
        // that alarm for legitimate differences between members. The operator clears other alarms.
        var clears = node.Applied.IsNamedCorrupt(MemberId.None) && (verdict.NeedsAlignment || !countsCopies);
        return !clears || await SetAlarmAsync(MemberId.None, isRaised: false).ConfigureAwait(false) ? verdict : null;

        async Task<TimeSpan> AfterOwnAsync() =>
            await own.ConfigureAwait(false) is null ? TimeSpan.Zero : PeerTimeoutSince(started);

        async Task<StateHash?> AskAsync(MemberId member, CancellationToken limit)
        {
            if (member != node.Status.Self && peers.ConnectedFor(member) is null)
                return null;

            var request = new StateHash { Id = entry.HashState };
            var state = await CallAsync(member, StateAnswers.StateMethod, request, StateHash.Parser, _timeoutMax, limit)
                .ConfigureAwait(false);
            state?.Copied &= !countsCopies;
            return state?.Id == entry.HashState ? state : null;
        }
    }

    /// <summary>
    /// Finds the first differing record of <paramref name="corrupt"/>, one of <see cref="Verdict.Corrupt"/>, and
    /// another member. For the keys, this may take longer than the comparison.
    /// </summary>
    public async Task<Difference> FindAsync(Verdict verdict, MemberId corrupt, CancellationToken stopping)
    {
        var found = verdict.Between(corrupt);
        for (
            var from = 0L;
            await PagesAsync(verdict, [found.Member, found.Other], found.Table, from, stopping).ConfigureAwait(false)
                is [var one, var other];

        )
        {
            if (ComparedTables.FirstDifference(one, other) is { } record)
                return found with { Record = record };
            if (one.Records.Count == 0)
                break;
            from = one.Records[^1].Position + 1;
        }

        return found;
    }

    /// <summary>Raises or clears the CORRUPT alarm of a member. False if that failed.</summary>
    public Task<bool> SetAlarmAsync(MemberId corrupt, bool isRaised) =>
        ProposeAsync(
            CommandKind.Alarm,
            new AlarmRequest
            {
                Action = isRaised ? AlarmRequest.Types.AlarmAction.Activate : AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = corrupt.Value,
                Alarm = AlarmType.Corrupt,
            }
        );

    /// <summary>True for another member that has connected since this process started.</summary>
    internal bool HasConnected(MemberId member) =>
        member != node.Status.Self && peers.FeaturesOf(member) != PeerFeatures.None;

    internal Task<IReadOnlyList<DigestPoint>> DigestOfAsync(MemberId peer, CancellationToken stopping) =>
        DigestCall.AskAsync(peers, peer, stopping);

    /// <summary>Tells a member without a vote that its data differs. False if that failed.</summary>
    internal async Task<bool> NotifyDiffersAsync(MemberId learner, CancellationToken stopping) =>
        await CallAsync(learner, NonVoterGuard.DiffersMethod, new StateHash(), StateHash.Parser, _timeoutMin, stopping)
            .ConfigureAwait(false)
            is not null;

    /// <summary>True for a learner, which stops serving when told that its data differs.</summary>
    internal bool CanSuspend(MemberId member) =>
        node.Status.Members.Any(known => known.Id == member && known.IsLearner);

    /// <summary>
    /// Gives all members the same password hashes and auth revision. They have the same users, so their pages of
    /// records match by position.
    /// </summary>
    private async Task<bool> AlignAsync(Verdict verdict, CancellationToken stopping)
    {
        var members = verdict.Groups[0];
        var users = new List<string>();
        var revisions = verdict.States.Values.Select(static state => state.AuthRevision).ToHashSet();
        var count = 1;
        for (var from = 0L; count > 0; from += count)
        {
            if (
                await PagesAsync(verdict, members, ComparedTables.Passwords, from, stopping).ConfigureAwait(false)
                is not { } pages
            )
                return false;
            var alignment = new AuthAlignment { Revision = revisions.Max() };
            count = pages.Min(static page => page.Records.Count);
            foreach (
                var records in Enumerable
                    .Range(0, count)
                    .Select(i => pages.Select(page => page.Records[i]).ToList())
                    .Where(static records => records.Distinct().Count() > 1)
            )
                alignment.PasswordHashes[records[0].Name] = ByteString.FromBase64(
                    verdict.Choose(
                        members.Zip(records, static (member, record) => (member, record.Value)).ToDictionary()
                    )
                );
            users.AddRange(alignment.PasswordHashes.Keys);
            var changes = alignment.PasswordHashes.Count > 0 || (from == 0 && revisions.Count > 1);
            if (
                changes
                && !await ProposeAsync(CommandKind.MemberAttributes, new MemberAttributes { AuthAlignment = alignment })
                    .ConfigureAwait(false)
            )
                return false;
        }

        logger.Warn(
            users.Count == 0
                ? "members had different revisions of authentication, and nothing else differs; all take the highest"
                : "members had different hashes of these users' passwords, as etcd 3.4 leaves them; all take the majority's, or else the leader's",
            ("users", users)
        );
        return true;
    }

    /// <summary>
    /// Asks the members that are missing from <paramref name="states"/>. Their timeout starts once
    /// <paramref name="peerTimeout"/> is known.
    /// </summary>
    private async Task GatherAsync(
        Dictionary<MemberId, StateHash> states,
        Func<MemberId, CancellationToken, Task<StateHash?>> ask,
        Task<TimeSpan> peerTimeout,
        CancellationToken stopping
    )
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var asked = node
            .Status.Members.Select(static member => member.Id)
            .Except(states.Keys)
            .ToDictionary(static member => member, member => ask(member, limit.Token));
        limit.CancelAfter(await peerTimeout.ConfigureAwait(false));
        foreach (var (member, answer) in asked)
        {
            if (await answer.ConfigureAwait(false) is { } state)
                states[member] = state;
        }

        stopping.ThrowIfCancellationRequested();
    }

    private TimeSpan PeerTimeoutSince(long started) => _timeoutMin + (SlownessMax * time.GetElapsedTime(started));

    private async Task<StateHash?> KeysAsync(MemberId member, long revision, CancellationToken limit)
    {
        var timeout = peers.ConnectedFor(member) is null ? _timeoutMin : _timeoutMax;
        var keys = await CallAsync(
                member,
                StateAnswers.KeysMethod,
                new HashKVRequest { Revision = revision },
                HashKVResponse.Parser,
                timeout,
                limit
            )
            .ConfigureAwait(false);
        return keys is null ? null : StateAnswers.StateOf(keys);
    }

    /// <summary>Fetches one page of a table from each member; null unless all answer.</summary>
    private async Task<StateRecords[]?> PagesAsync(
        Verdict verdict,
        MemberId[] members,
        string table,
        long from,
        CancellationToken stopping
    )
    {
        var pages = await Task.WhenAll(
                members.Select(member =>
                {
                    var state = verdict.States[member];
                    var request = new StateRecordsRequest
                    {
                        Id = state.Id,
                        Revision = state.Revision,
                        Compacted = state.Compacted,
                        Table = table,
                        From = from,
                    };
                    return CallAsync(
                        member,
                        StateAnswers.RecordsMethod,
                        request,
                        StateRecords.Parser,
                        SlownessMax * _timeoutMin,
                        stopping
                    );
                })
            )
            .ConfigureAwait(false);
        stopping.ThrowIfCancellationRequested();
        var answered = pages.OfType<StateRecords>().ToArray();
        return answered.Length == members.Length ? answered : null;
    }

    /// <summary>
    /// Asks a member, which may be this one. Null if it is unreachable, too slow, behind, or has compacted further.
    /// </summary>
    private async Task<T?> CallAsync<T>(
        MemberId member,
        string method,
        IMessage request,
        MessageParser<T> parser,
        TimeSpan timeout,
        CancellationToken limit
    )
        where T : class, IMessage<T>
    {
        try
        {
            if (member != node.Status.Self)
            {
                var body = await peers
                    .CallAsync(member, method, request.ToByteArray(), timeout, limit)
                    .ConfigureAwait(false);
                return parser.ParseFrom(body.Span);
            }
            var reply = await answers
                .AnswerAsync(method, request.ToByteArray(), limit)
                .AsTask()
                .WaitAsync(limit)
                .ConfigureAwait(false);
            return reply.Error is null ? parser.ParseFrom(reply.Body.Span) : null;
        }
        catch (Exception silent)
            when (silent is GrpcException or InvalidProtocolBufferException or OperationCanceledException)
        {
            return null;
        }
    }

    private async Task<bool> ProposeAsync(CommandKind kind, IMessage command) =>
        (await calls.ProposeWithoutUserAsync(call: null, kind, command.ToByteArray()).ConfigureAwait(false)).Error
            is null;
}
