using KvStore.Node;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// The <see cref="WriteQueue"/> in front of a simulated member, driven as the real gRPC services drive it. Each
/// simulated entry counts as 200 kB, because it takes as long to apply as a real entry of that size.
/// </summary>
internal sealed class QueuedWrites(NodeRun run, NodeMember member, int waitingMax, TimeSpan timeout)
{
    private const long EntryCost = 200_000;

    private readonly WriteQueue _queue = new(
        new WriteWindow(WriteWindow.FloorBytesDefault, bytesMax: 32 << 20) { Voters = run.Active.Count },
        waitingMax * QueuedCall.OverheadBytes,
        timeout
    );

    private PacedMoment Progress => new(member.Process!.Now);

    public void Propose(string client, Proposal proposal)
    {
        var progress = Progress;
        if (_queue.TryAdmit(proposal.Id, EntryCost, progress))
        {
            Send(proposal);
            return;
        }

        run.World.Sometimes($"a write of the {client} waited for its turn");
        var write = new QueuedWrite
        {
            Proposal = proposal,
            Cost = EntryCost,
            Since = progress.Now,
            LatestTurn = progress.Now + (timeout * QueuedWrite.TimeoutShare),
            RequestBytes = 0,
            KeyHash = 0,
            IsRemoval = false,
        };
        _queue.Add(new Flow(new ClientName(client, ""), ""), write);
        while (_queue.TryEvict(out var evicted))
            Refuse(evicted.Proposal.Id, "memory");
    }

    public void Send(Proposal proposal) =>
        member.Process!.Run(() =>
        {
            if (!member.Node!.TryPropose(proposal.Id, proposal.Command))
                run.World.Fail($"the inbox of member {member.Id} is full");
        });

    public void OnReply(RequestId request, in Reply reply)
    {
        _queue.OnReply(request, isApplied: reply.Error is null, Progress.Now);
        run.World.After(TimeSpan.Zero, Release);
    }

    public void Release()
    {
        while (_queue.HasNext(Progress.Now))
        {
            var proposal = _queue.TakeNext(Progress, out var isLate).Proposal;
            if (isLate)
                Refuse(proposal.Id, "time");
            else
                Send(proposal);
        }
    }

    private void Refuse(RequestId request, string lack)
    {
        run.World.Sometimes($"a write was refused for lack of {lack}");
        run.OnReply(member, request, Reply.Refused(request, EtcdErrors.TooManyRequests));
    }
}
