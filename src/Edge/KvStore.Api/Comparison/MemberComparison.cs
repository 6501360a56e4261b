using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Compares the members, because the same log entries must produce the same data (ADR 0067). It asks each for its
/// hashes, aligns what may rightly differ, and finds the record of a real difference. The corruption check and the
/// takeover decide what follows.
/// </summary>
public sealed class MemberComparison(
    IKvNode node,
    NodeCalls calls,
    IPeerCalls peers,
    StateAnswers answers,
    TimeProvider time
)
{
    /// <summary>
    /// Minimum time to wait for an answer. A starting member waits no longer than this for a peer that is not
    /// connected.
    /// </summary>
    private static readonly TimeSpan _timeoutMin = TimeSpan.FromSeconds(5);

    /// <summary>Only a last limit: this member's own time decides how long the others may take.</summary>
    private static readonly TimeSpan _timeoutMax = TimeSpan.FromHours(1);

    /// <summary>
    /// A connected peer may take this many times longer than this member. It also serves calls, perhaps with a slower
    /// disk.
    /// </summary>
    private const int SlownessMax = 4;

    public StateAnswers Answers => answers;

    /// <summary>
    /// Called with the users whose hashes differed, after all members have taken one. Without users, only the revisions
    /// differed.
    /// </summary>
    public Action<IReadOnlyList<string>>? OnAligned { get; set; }

    /// <summary>True if a connected member is of a release that does not compare the tables.</summary>
    public bool HasOlderMember =>
        node.Status.Members.Any(member => !ComparesTables(member.Id) && peers.ConnectedFor(member.Id) is not null);

    /// <summary>
    /// Compares only the keys, which needs no leader. Members that are behind or have compacted elsewhere are left out.
    /// </summary>
    /// <returns>Null if this member could not hash its own.</returns>
    public async Task<Verdict?> CompareKeysAsync(Revision at, CancellationToken stopping)
    {
        var started = time.GetTimestamp();
        if (await KeysAsync(node.Status.Self, at.Value, stopping).ConfigureAwait(false) is not { } own)
            return null;
        var states = new Dictionary<MemberId, StateHash> { [node.Status.Self] = own };
        var peerTimeout = Task.FromResult(PeerTimeoutSince(started));
        await GatherAsync(states, AskAsync, peerTimeout, stopping).ConfigureAwait(false);
        // A member that was only a moment behind may now decide who is right.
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
    /// Compares the whole state at an entry, and aligns it if all members have answered. Members without a connection
    /// are left out.
    /// </summary>
    /// <param name="mark">The ID of an applied entry; zero to propose one.</param>
    /// <param name="countsCopies">
    /// False after a takeover: a member that has received its store from another one cannot decide.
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
        // All hash at once, so that no compaction comes between them.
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
        // After a takeover, earlier releases took what may differ for a difference without a majority. Other alarms are
        // for the operator to clear.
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
    /// Reads a table of two members up to its first difference. For the keys, that may take longer than the comparison.
    /// </summary>
    /// <param name="verdict">The comparison.</param>
    /// <param name="corrupt">One of <see cref="Verdict.Corrupt"/>.</param>
    /// <param name="stopping">Ends the search.</param>
    public async Task<Difference> FindAsync(Verdict verdict, MemberId corrupt, CancellationToken stopping)
    {
        var found = verdict.Between(corrupt);
        await UntilFeaturesKnownAsync(found.Member == node.Status.Self ? found.Other : found.Member, stopping)
            .ConfigureAwait(false);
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

    /// <summary>Tells a member without a vote that its data differs. False if that failed.</summary>
    internal async Task<bool> NotifyDiffersAsync(MemberId learner, CancellationToken stopping) =>
        await CallAsync(learner, NonVoterGuard.DiffersMethod, new StateHash(), StateHash.Parser, _timeoutMin, stopping)
            .ConfigureAwait(false)
            is not null;

    /// <summary>An older learner would go on serving other data, so only the alarm can stop it.</summary>
    internal bool CanSuspend(MemberId member) =>
        node.Status.Members.Any(known => known.Id == member && known.IsLearner)
        && peers.FeaturesOf(member).HasFlag(PeerFeatures.ReadReplicas);

    /// <summary>All members have the same users, so their pages have the same names.</summary>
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

        OnAligned?.Invoke(users);
        return true;
    }

    /// <summary>
    /// Adds the answers of the members that are missing. Their time begins when <paramref name="peerTimeout"/> is
    /// known.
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

    /// <summary>
    /// A peer says what it knows when it connects. A member that has just started may have got its hash before that.
    /// </summary>
    private async Task UntilFeaturesKnownAsync(MemberId member, CancellationToken stopping)
    {
        var started = time.GetTimestamp();
        while (
            peers.FeaturesOf(member) == PeerFeatures.None
            && (peers.ConnectedFor(member) ?? time.GetElapsedTime(started)) < _timeoutMin
        )
            await Task.Delay(_timeoutMin / 100, time, stopping).ConfigureAwait(false);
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

    /// <summary>Null unless all answer.</summary>
    private async Task<StateRecords[]?> PagesAsync(
        Verdict verdict,
        MemberId[] members,
        string table,
        long from,
        CancellationToken stopping
    )
    {
        var pages = await Task.WhenAll(
                members
                    .Where(ComparesTables)
                    .Select(member =>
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

    private bool ComparesTables(MemberId member) =>
        member == node.Status.Self || peers.FeaturesOf(member).HasFlag(PeerFeatures.ComparedTables);

    private async Task<bool> ProposeAsync(CommandKind kind, IMessage command) =>
        (await calls.ProposeWithoutUserAsync(call: null, kind, command.ToByteArray()).ConfigureAwait(false)).Error
            is null;
}
