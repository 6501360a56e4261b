using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// A client of one member that keeps writing and renewing a lease. A write waits for its answer up to the request
/// timeout. As in the real gRPC services, a renewal goes to the leader that the member knows, and is resent when the
/// leader changes.
/// </summary>
internal sealed class SteadyClient(NodeRun run, NodeMember member)
{
    public const long TtlSeconds = 3;

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(700);
    private static readonly TimeSpan _retry = TimeSpan.FromMilliseconds(50);

    private readonly Dictionary<RequestId, Action<Reply>> _calls = [];
    private readonly Dictionary<string, Instant> _waitingSince = [];
    private bool _isStopped;

    public LeaseId Lease { get; private set; }

    /// <summary>The call that has waited longest, if any waits.</summary>
    public (string What, TimeSpan Time)? LongestWait =>
        _waitingSince.Count > 0 && _waitingSince.MinBy(static call => call.Value.Ticks) is var (what, since)
            ? (what, World.Now - since)
            : null;

    public bool IsIdle => _waitingSince.Count == 0;

    private SimulatedWorld World => run.World;

    /// <summary>Grants the lease, and calls <paramref name="then"/> once the grant has succeeded.</summary>
    public void Grant(LeaseId lease, Action then) =>
        Propose("grant", request => ClientCalls.LeaseGrant(request, lease, TtlSeconds), then);

    public void Begin(LeaseId lease) => Grant(lease, () =>
        {
            Lease = lease;
            Write();
            Renew();
        });

    public void Stop() => _isStopped = true;

    public bool OnReply(RequestId request, in Reply reply)
    {
        if (!_calls.Remove(request, out var then))
            return false;
        then(reply);
        return true;
    }

    private void Write() =>
        Propose(
            "write",
            static request => ClientCalls.Put(request, NodeClients.Keys, request.Value, 0, default),
            () => Later(Write)
        );

    private void Propose(string what, Func<RequestId, byte[]> command, Action then)
    {
        _waitingSince.TryAdd(what, World.Now);
        var request = Expect(reply =>
        {
            // A failed call is retried, and counts as waiting until a retry succeeds.
            if (reply.Error is not null)
            {
                World.After(_retry, () => Propose(what, command, then));
                return;
            }

            _waitingSince.Remove(what);
            World.Sometimes($"a steady {what} succeeded");
            then();
        });
        World.After(run.Options.RequestTimeout, () => OnReply(request, Reply.Refused(request, EtcdErrors.Timeout)));
        member.Process!.Run(() => RefuseUnless(member.Node!.TryPropose(request, command(request)), request));
    }

    private void Renew()
    {
        _waitingSince.TryAdd("renewal", World.Now);
        var id = member.Node!.Status.Leader;
        if (run.Active.FirstOrDefault(other => other.Id == id) is not { } leader)
        {
            World.After(_retry, Renew);
            return;
        }

        var request = Expect(OnRenewed);
        leader.Process!.Run(() =>
            RefuseUnless(leader.Node!.TryAsk(request, new NodeRequest.KeepAlive(Lease)), request)
        );
        FollowLeader(request, id);
    }

    private void FollowLeader(RequestId request, MemberId asked) => World.After(_retry, () =>
        {
            if (member.Node!.Status.Leader != asked)
                OnReply(request, Reply.Refused(request, EtcdErrors.LeaderChanged));
            else if (_calls.ContainsKey(request))
                FollowLeader(request, asked);
        });

    private void OnRenewed(Reply reply)
    {
        if (reply.Error is not null)
        {
            World.After(_retry, Renew);
            return;
        }

        if (ClientCalls.TimeToLive(reply.Body.Span) == 0)
            World.Fail($"lease {Lease} ended, although the client of member {member.Id} kept renewing it");
        _waitingSince.Remove("renewal");
        World.Sometimes("a steady renewal succeeded");
        Later(Renew);
    }

    private RequestId Expect(Action<Reply> then)
    {
        var request = new RequestId(World.Chance.NextUInt64() | (1UL << 63));
        _calls[request] = then;
        return request;
    }

    private void RefuseUnless(bool isAccepted, RequestId request)
    {
        if (!isAccepted)
            OnReply(request, Reply.Refused(request, EtcdErrors.TooManyRequests));
    }

    private void Later(Action next) => World.After(_pause, () =>
        {
            if (!_isStopped)
                next();
        });
}
