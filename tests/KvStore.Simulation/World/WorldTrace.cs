using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Simulation;

/// <summary>Counts a member's trace events, and writes each event to the simulation's transcript.</summary>
public sealed class WorldTrace(SimulatedWorld world, MemberId member) : ITraceSink
{
    public void Emit(in TraceEvent traceEvent)
    {
        world.Sometimes(traceEvent.Kind.ToString());
        world.Note(
            $"member {member} {traceEvent.Kind} {traceEvent.A} {traceEvent.B} {traceEvent.C} {traceEvent.Detail}"
        );
    }
}
