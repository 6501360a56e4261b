using Google.Protobuf;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Compares the data of the members by its hash at the same revision (HashKV), because the same log entries must produce the same data. At
/// the start, a member with different data does not serve. Later, the leader raises the CORRUPT alarm for a member that differs from a
/// majority. The cluster then refuses writes, and that member also reads, until an operator clears the alarm (C15).
/// </summary>
public sealed class CorruptionCheck(IKvNode node, NodeCalls calls, IPeerCalls peers, Histogram hashTimes, ApiOptions options)
{
    internal const string Method = "hashkv";

    /// <summary>Minimum time to wait for an answer. A starting member waits no longer than this for a peer that is not connected.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    /// <summary>
    /// A connected peer may take this many times longer than this member to hash the same revisions. It also serves calls, perhaps with a
    /// slower disk.
    /// </summary>
    private const int SlownessMax = 4;

    private Revision _checkedCompaction;

    /// <summary>Called for each member that an alarm is raised for; with none if members differ and no majority agrees.</summary>
    public Action<MemberId>? OnCorrupt { get; set; }

    /// <summary>Called after each comparison of the leader, whatever it has found.</summary>
    public Action<CorruptionCheckRun>? OnChecked { get; set; }

    /// <summary>
    /// Whether this member may serve. False if another member has different data at the same revision, unless a majority agrees with
    /// this one. Members that cannot be reached, or are at other revisions, are skipped.
    /// </summary>
    public async Task<bool> IsSoundAsync(CancellationToken stopping)
    {
        var started = options.Time.GetTimestamp();
        var own = await OwnAsync(Revision.Zero, stopping).ConfigureAwait(false);
        if (own is null)
            return true;
        var others = await OthersAsync(own, options.Time.GetElapsedTime(started), stopping).ConfigureAwait(false);
        var status = node.Status;
        return Different(status, own, others).All(member => !member.IsNone && member != status.Self);
    }

    /// <summary>Runs the check until cancelled. Only the leader compares.</summary>
    /// <param name="interval">--corrupt-check-time or --compact-hash-check-time.</param>
    /// <param name="ofCompactions">True: compare only the state at the last compaction, once per compaction.</param>
    /// <param name="stopping">Ends the check.</param>
    public async Task RunAsync(TimeSpan interval, bool ofCompactions, CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(interval, options.Time);
        try
        {
            while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false))
            {
                if (node.Status.IsLeader && (!ofCompactions || HasNewCompaction()))
                    await CheckAsync(ofCompactions, stopping).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    /// <summary>Whether there was a compaction since the last comparison.</summary>
    internal bool HasNewCompaction() => Compacted() > _checkedCompaction;

    /// <summary>Compares once, and raises the alarm for members that differ.</summary>
    internal async Task CheckAsync(bool atCompaction, CancellationToken stopping)
    {
        var started = options.Time.GetTimestamp();
        var (revision, peersChecked) = await CompareAsync(atCompaction, stopping).ConfigureAwait(false);
        var peersSkipped = Math.Max(node.Status.Members.Count - 1 - peersChecked, 0);
        OnChecked?.Invoke(new CorruptionCheckRun(atCompaction, revision, peersChecked, peersSkipped, options.Time.GetElapsedTime(started)));
    }

    private async Task<(Revision At, int Peers)> CompareAsync(bool atCompaction, CancellationToken stopping)
    {
        // Confirms that this member still leads. An old leader would compare outdated data.
        if ((await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false)).Error is not null)
            return default;
        var started = options.Time.GetTimestamp();
        var own = await OwnAsync(atCompaction ? Compacted() : Revision.Zero, stopping).ConfigureAwait(false);
        if (own is null)
            return default;
        var took = options.Time.GetElapsedTime(started);
        var others = await OthersAsync(own, took, stopping).ConfigureAwait(false);
        // A member that was only a moment behind may now decide who is right.
        if (Different(node.Status, own, others) is [{ IsNone: true }])
            others = [.. others.UnionBy(await OthersAsync(own, took, stopping).ConfigureAwait(false), static other => other.Member)];
        var different = Different(node.Status, own, others);
        foreach (var corrupt in different)
            await RaiseAsync(corrupt).ConfigureAwait(false);
        var compared = others.Count(other => other.Hash.CompactRevision == own.CompactRevision);
        // The alarm forbids further compactions, so this one must be compared again until a majority agrees.
        // It counts as done only if another member could be compared, or if there is none.
        if (atCompaction && different is not [{ IsNone: true }] && (compared > 0 || node.Status.Members.Count == 1))
            _checkedCompaction = new Revision(own.HashRevision);
        return (new Revision(own.HashRevision), compared);
    }

    /// <summary>
    /// The members whose data differs from that of a majority of the voters, even if one is the leader. Learners do not count for the
    /// majority, because they have copied a leader's data. If members differ and no majority agrees, the result is member 0.
    /// </summary>
    private static MemberId[] Different(NodeStatus status, HashKVResponse own, IReadOnlyList<(MemberId Member, HashKVResponse Hash)> others)
    {
        var byHash = others.Append((Member: status.Self, Hash: own))
            .Where(answer => answer.Hash.CompactRevision == own.CompactRevision)
            .GroupBy(answer => answer.Hash.Hash, answer => answer.Member)
            .ToList();
        if (byHash.Count == 1)
            return [];
        var voters = status.Members.Where(member => !member.IsLearner).Select(member => member.Id).ToHashSet();
        var majority = byHash.Find(group => group.Count(voters.Contains) > voters.Count / 2);
        return majority is null ? [MemberId.None] : [.. byHash.Where(group => group != majority).SelectMany(group => group)];
    }

    /// <summary>Answers another member with the hash at the requested revision.</summary>
    internal ValueTask<Reply> AnswerAsync(ReadOnlyMemory<byte> request, CancellationToken cancellationToken) =>
        HashAsync(new Revision(HashKVRequest.Parser.ParseFrom(request.Span).Revision), cancellationToken);

    private async ValueTask<Reply> HashAsync(Revision at, CancellationToken cancellationToken)
    {
        var started = options.Time.GetTimestamp();
        var reply = await calls.AskUnlessCanceledAsync(new NodeRequest.HashKv(at), cancellationToken).ConfigureAwait(false);
        if (reply.Error is null)
            hashTimes.Observe(options.Time.GetElapsedTime(started));
        return reply;
    }

    private async Task<HashKVResponse?> OwnAsync(Revision at, CancellationToken stopping)
    {
        var reply = await HashAsync(at, stopping).AsTask().WaitAsync(stopping).ConfigureAwait(false);
        return reply.Error is null ? HashKVResponse.Parser.ParseFrom(reply.Body.Span) : null;
    }

    private async Task<IReadOnlyList<(MemberId Member, HashKVResponse Hash)>> OthersAsync(HashKVResponse own, TimeSpan ownTook, CancellationToken stopping)
    {
        var self = node.Status.Self;
        var request = new HashKVRequest { Revision = own.HashRevision }.ToByteArray();
        var answers = await Task.WhenAll(node.Status.Members.Where(info => info.Id != self).Select(info => AskAsync(info, request, ownTook, stopping))).ConfigureAwait(false);
        return [.. answers.Where(answer => answer.Hash is not null).Select(answer => (answer.Member, answer.Hash!))];
    }

    private async Task<(MemberId Member, HashKVResponse? Hash)> AskAsync(StateMachine.Member info, byte[] request, TimeSpan ownTook, CancellationToken stopping)
    {
        var timeout = peers.ConnectedFor(info.Id) is null ? Patience : Patience + (SlownessMax * ownTook);
        try
        {
            var answer = await peers.CallAsync(info.Id, Method, request, timeout, stopping).ConfigureAwait(false);
            return (info.Id, HashKVResponse.Parser.ParseFrom(answer.Span));
        }
        catch (Exception silent) when (silent is GrpcException or InvalidProtocolBufferException)
        {
            // The member cannot be compared now: it is unreachable, behind, compacted further, or runs another version.
            return (info.Id, null);
        }
    }

    private async Task RaiseAsync(MemberId corrupt)
    {
        if (node.Applied.IsNamedCorrupt(corrupt))
            return;
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = corrupt.Value, Alarm = AlarmType.Corrupt };
        var reply = await calls.ProposeForNobodyAsync(call: null, CommandKind.Alarm, alarm.ToByteArray()).ConfigureAwait(false);
        if (reply.Error is null)
            OnCorrupt?.Invoke(corrupt);
    }

    private Revision Compacted()
    {
        using var view = node.OpenView();
        return view.Compacted;
    }
}

/// <summary>One comparison of the members' data.</summary>
/// <param name="IsOfCompaction">It compared the state at the last compaction.</param>
/// <param name="Revision">The compared revision; zero if the leader could not hash its own data.</param>
/// <param name="PeersChecked">The other members whose hash was compared.</param>
/// <param name="PeersSkipped">The other members that did not answer, were behind, or had compacted further.</param>
/// <param name="Took">From the start to the last answer.</param>
public sealed record CorruptionCheckRun(bool IsOfCompaction, Revision Revision, int PeersChecked, int PeersSkipped, TimeSpan Took);
