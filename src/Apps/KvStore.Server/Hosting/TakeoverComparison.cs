using Google.Protobuf;
using KvStore.Api;
using KvStore.Grpc;
using KvStore.Node;
using KvStore.PeerTransport;
using KvStore.Platform.Linux;
using KvStore.Primitives;
using KvStore.Protocol.Commands;
using KvStore.Protocol.Etcd;
using KvStore.StateMachine;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// After a takeover, compares this member's whole state with that of the others, until a majority of the voters has the same. Members can
/// differ because etcd's did, or because one imported etcd's result of an entry that another applied itself.
/// </summary>
/// <remarks>
/// Each member judges only itself. If a majority has another state, it fetches the store of one of them. If that does not help, or members
/// differ and no majority agrees, it raises the CORRUPT alarm. Where members differ, one that has a copy of another's store has no vote:
/// a damaged leader and its copy would outvote a sound member.
/// </remarks>
internal sealed class TakeoverComparison(KvNode node, NodeCalls calls, PeerNetwork network, NodeOptions directories, ILogger logger)
{
    private const string HashMethod = "state-hash";
    private const string SendMethod = "send-store";

    /// <summary>How many comparisons may find a difference before the alarm. A missing voter may decide it, and a transfer may fail.</summary>
    private const int AttemptsMax = 5;

    /// <summary>Multiplied by the number of the attempt, so a voter has half a minute to come.</summary>
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(3);

    /// <summary>A follower first waits for the leader's entry, so that usually all members hash only once.</summary>
    private static readonly TimeSpan FollowerPause = TimeSpan.FromMilliseconds(500);

    /// <summary>The time for a peer to answer or to begin sending. For a hash it also gets a multiple of this member's time.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan RepairPoll = TimeSpan.FromMilliseconds(100);

    private ulong _judged;

    /// <summary>Every member answers, also one that has finished its own comparison or joined later.</summary>
    public void AnswerPeers()
    {
        network.Handle(HashMethod, async (_, request, _) =>
        {
            // The peer has applied the entry, so after this, this member has too.
            await calls.AskAsync(call: null, NodeRequest.ReadIndex).ConfigureAwait(false);
            var own = await OwnAsync(StateHash.Parser.ParseFrom(request.Span).Id, CancellationToken.None).ConfigureAwait(false);
            return own is null ? ReadOnlyMemory<byte>.Empty : new ReadOnlyMemory<byte>(own.ToByteArray());
        });
        network.Handle(SendMethod, (from, _, _) =>
        {
            // If the lane is full, the peer waits in vain and asks again.
            node.TryAsk(RequestId.None, new NodeRequest.SendStore(from, node.Status.Term));
            return ValueTask.FromResult(ReadOnlyMemory<byte>.Empty);
        });
    }

    /// <param name="wasRepaired">True if this process has replaced the store already. A second time would not help.</param>
    /// <param name="stopping">Ends the comparison; the next start repeats it.</param>
    /// <returns>Whether the state is the majority's; and if not, possibly the majority's store, which is ready to replace it.</returns>
    public async Task<(bool IsSound, StoreRepair? Repair)> RunAsync(bool wasRepaired, CancellationToken stopping)
    {
        if (node.Status.Members.Count == 1)
        {
            logger.Info("compared the state after the takeover; there is no other member");
            return (true, null);
        }

        await Task.Delay(node.Status.IsLeader ? TimeSpan.Zero : FollowerPause, stopping).ConfigureAwait(false);
        for (var (attempt, differences) = (1, 0); ; attempt++)
        {
            var hashes = await GatherAsync(stopping).ConfigureAwait(false);
            var status = node.Status;
            var voters = status.Members.Where(static member => !member.IsLearner).Select(static member => member.Id).ToHashSet();
            var groups = hashes.GroupBy(static answer => new StateHash(answer.Value) { Copied = false }, static answer => answer.Key).ToList();
            var copies = hashes.Where(static answer => answer.Value.Copied).Select(static answer => answer.Key).ToList();
            var witnesses = groups.Count == 1 ? voters : voters.Except(copies).ToHashSet();
            var majority = groups.Find(group => group.Count(witnesses.Contains) > voters.Count / 2);
            if (majority?.Contains(status.Self) == true)
            {
                logger.Info("compared the state after the takeover; a majority has the same", ("revision", majority.Key.Revision), ("members", majority.Count()));
                return (true, null);
            }

            if (groups.Count > 1)
            {
                logger.Warn("members have different states after the takeover",
                    ("states", string.Join("; ", groups.Select(static group => $"{string.Join(',', group)}: {group.Key}"))),
                    ("copies", string.Join(',', copies)));
                if (majority is not null && !wasRepaired && await FetchAsync(majority.ElementAt(attempt % majority.Count()), stopping).ConfigureAwait(false) is { } repair)
                    return (false, repair);
                var isFinal = ++differences >= AttemptsMax || (majority is null ? voters.All(hashes.ContainsKey) : wasRepaired);
                if (isFinal && await RaiseAsync(majority is null ? MemberId.None : status.Self).ConfigureAwait(false))
                    return (false, null);
            }

            await Task.Delay(Math.Min(attempt, AttemptsMax) * Pause, stopping).ConfigureAwait(false);
        }
    }

    /// <summary>The hashes at one entry, of the members that have one. Empty if this member has none.</summary>
    private async Task<Dictionary<MemberId, StateHash>> GatherAsync(CancellationToken stopping)
    {
        var started = TimeProvider.System.GetTimestamp();
        var own = await OwnAsync(id: 0, stopping).ConfigureAwait(false);
        if (own is null || own.Id == _judged)
        {
            var command = new MemberAttributes { HashState = Entropy.NextSeed() | 1 };
            await calls.ProposeForNobodyAsync(call: null, CommandKind.MemberAttributes, command.ToByteArray()).AsTask().WaitAsync(stopping).ConfigureAwait(false);
            own = await OwnAsync(command.HashState, stopping).ConfigureAwait(false);
        }

        if (own is null)
            return [];
        _judged = own.Id;
        var (self, timeout) = (node.Status.Self, Patience + (4 * TimeProvider.System.GetElapsedTime(started)));
        var answers = await Task.WhenAll(node.Status.Members.Select(async member =>
            (member.Id, Hash: member.Id == self ? own : Read(await CallAsync(member.Id, HashMethod, own.ToByteArray(), timeout, stopping).ConfigureAwait(false)))))
            .ConfigureAwait(false);
        return answers.Where(answer => answer.Hash?.Id == own.Id).ToDictionary(static answer => answer.Id, static answer => answer.Hash!);
    }

    private async Task<StateHash?> OwnAsync(ulong id, CancellationToken stopping)
    {
        var own = Read((await calls.AskAsync(call: null, new NodeRequest.HashState(id)).AsTask().WaitAsync(stopping).ConfigureAwait(false)).Body);
        // The mark is written before the store is replaced, and read after the hash. So no hash of a copy lacks it.
        own?.Copied = TakeoverFiles.IsCopy(new OsFileSystem(), directories);
        return own;
    }

    private static StateHash? Read(ReadOnlyMemory<byte> answer) => answer.IsEmpty ? null : StateHash.Parser.ParseFrom(answer.Span);

    /// <summary>Empty if the member does not answer. One without a connection is not asked, so that the others need not wait for it.</summary>
    private async Task<ReadOnlyMemory<byte>> CallAsync(MemberId to, string method, byte[] request, TimeSpan timeout, CancellationToken stopping)
    {
        try
        {
            return network.ConnectedFor(to) is null ? default : await network.CallAsync(to, method, request, timeout, stopping).ConfigureAwait(false);
        }
        catch (GrpcException)
        {
            stopping.ThrowIfCancellationRequested();
            return default;
        }
    }

    private async Task<StoreRepair?> FetchAsync(MemberId source, CancellationToken stopping)
    {
        logger.Warn("this member differs from a majority; fetching the store of another member", ("from", source.ToString()));
        var repair = new StoreRepair(source);
        if (!node.TryAsk(RequestId.None, new NodeRequest.ExpectStore(repair)))
            return null;
        await CallAsync(source, SendMethod, [], Patience, stopping).ConfigureAwait(false);
        using var poll = new PeriodicTimer(RepairPoll);
        var asked = TimeProvider.System.GetTimestamp();
        // A transfer that stalls fails by itself.
        while (repair.Stage == RepairStage.Receiving || (repair.Stage == RepairStage.Expected && TimeProvider.System.GetElapsedTime(asked) < Patience))
            await poll.WaitForNextTickAsync(stopping).ConfigureAwait(false);
        if (repair.Stage == RepairStage.Received)
            return repair;
        node.TryAsk(RequestId.None, new NodeRequest.ExpectStore(null));
        return null;
    }

    private async Task<bool> RaiseAsync(MemberId corrupt)
    {
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, MemberID = corrupt.Value, Alarm = AlarmType.Corrupt };
        if ((await calls.ProposeForNobodyAsync(call: null, CommandKind.Alarm, alarm.ToByteArray()).ConfigureAwait(false)).Error is not null)
            return false;
        logger.Fail(null, corrupt.IsNone
            ? "members have different data and no majority agrees; raised the CORRUPT alarm"
            : "could not repair this member; raised the CORRUPT alarm", ("member", corrupt.ToString()));
        return true;
    }
}
