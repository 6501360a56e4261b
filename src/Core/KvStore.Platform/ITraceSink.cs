using KvStore.Primitives;

namespace KvStore.Platform;

/// <summary>
/// Receives Core's events: logs and metrics in production, the transcript in simulation. Any thread; must not block or
/// throw.
/// </summary>
public interface ITraceSink
{
    void Emit(in TraceEvent traceEvent);
}

/// <summary>Ignores all events, for offline commands and tests.</summary>
public sealed class NoTrace : ITraceSink
{
    public static readonly NoTrace Instance = new();

    private NoTrace() { }

    public void Emit(in TraceEvent traceEvent) { }
}
