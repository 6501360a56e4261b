using KvStore.Platform;
using KvStore.Primitives;
using KvStore.StateMachine;

namespace KvStore.Simulation;

/// <summary>
/// Receives a member's trace events: writes them to the transcript, counts them, and runs the checkers.
/// </summary>
internal sealed class NodeTrace(NodeMember member, NodeRun run) : ITraceSink
{
    private readonly HashSet<RequestId> _applied = [];

    public void Emit(in TraceEvent traceEvent)
    {
        run.World.Sometimes(traceEvent.Kind.ToString());
        run.World.Note(
            $"member {member.Id} {traceEvent.Kind} {traceEvent.A} {traceEvent.B} {traceEvent.C} {traceEvent.Detail}"
        );
        switch (traceEvent.Kind)
        {
            case TraceKind.BecameLeader:
                run.States.OnLeader(member.Id, new Term(traceEvent.A));
                break;
            case TraceKind.SnapshotReceiveStarted:
                member.SnapshotsBegun++;
                break;
            case TraceKind.SnapshotInstalled:
                member.SnapshotsInstalled++;
                run.Damage?.CheckStore(member);
                break;
            case TraceKind.SnapshotSendStarted:
                run.Damage?.Differing.OnSending(member, new MemberId(traceEvent.A));
                break;
            case TraceKind.WalDamaged:
                run.Damage?.Log.OnDamageFound(member);
                break;
            case TraceKind.WalPrefixRemoved:
                run.Damage?.Log.OnSegmentsRemoved(member);
                break;
            case TraceKind.LeaseExpired:
                run.Clients.Leases.OnExpired(new LeaseId((long)traceEvent.A));
                break;
            case TraceKind.MembershipChanged when traceEvent.C > 0:
                run.World.Sometimes("a member entered a joint membership");
                break;
            // No request may be in the log twice (N-12). A process applies each index once, so a repeated request ID
            // shows a duplicate entry.
            case TraceKind.EntryApplied
                when CommandFields.TryRead(traceEvent.Data.Span, out var command) && !command.Request.IsNone:
                if (!_applied.Add(command.Request))
                    run.World.Fail($"member {member.Id} has applied request {command.Request} twice");
                run.Overload?.OnEntryApplied(member.Id, command.Request);
                break;
            case TraceKind.Applied:
                member.OnApplied(new LogIndex(traceEvent.C));
                break;
        }
    }
}
