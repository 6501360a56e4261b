using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Logs etcd's warning about late heartbeats, which support scripts and alerts search for. Runs on the tick thread.
/// </summary>
internal sealed class LateHeartbeatLog(ILogger logger, TimeSpan heartbeatInterval)
{
    /// <summary>
    /// An overloaded leader is late at every tick, so one line covers all late heartbeats of this time.
    /// </summary>
    private static readonly TimeSpan _lineInterval = TimeSpan.FromMinutes(1);

    private long _logged;
    private Instant _quietUntil;

    public void OnTick(Instant now, in NodeCounters counters)
    {
        if (counters.HeartbeatsLate == _logged || now < _quietUntil)
            return;
        var expected = 2 * heartbeatInterval;
        logger.Warn(
            "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk",
            ("heartbeat-interval", heartbeatInterval),
            ("expected-duration", expected),
            ("exceeded-duration", counters.LateHeartbeatGap - expected),
            ("count", counters.HeartbeatsLate - _logged)
        );
        _logged = counters.HeartbeatsLate;
        _quietUntil = now + _lineInterval;
    }
}
