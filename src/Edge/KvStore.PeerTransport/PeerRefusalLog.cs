using System.Collections.Concurrent;
using System.Net;
using KvStore.Grpc.Server;
using KvStore.Platform;
using KvStore.Primitives;
using Microsoft.Extensions.Logging;

namespace KvStore.PeerTransport;

/// <summary>
/// Logs the peers that this member refuses. They retry several times a second, so the log is throttled. Thread-safe.
/// </summary>
internal sealed class PeerRefusalLog(ILogger logger, TimeProvider time)
{
    /// <summary>
    /// The maximum number of log throttles, one for each peer and reason; far more than a cluster needs. It is limited
    /// because callers can claim any ID. Refusals beyond it share one throttle.
    /// </summary>
    private const int KindsMax = 256;

    private readonly ConcurrentDictionary<(MemberId From, string Reason), LogThrottle> _kinds = new();
    private readonly LogThrottle _others = new(time);

    public void OnRefused(EndPoint? remote, MemberId from, PeerAnswer answer)
    {
        var reason = answer.Status.Message;
        if (!_kinds.TryGetValue((from, reason), out var throttle))
            throttle = _kinds.Count < KindsMax ? _kinds.GetOrAdd((from, reason), new LogThrottle(time)) : _others;
        if (!throttle.ShouldLog(out var count))
            return;
        logger.Warn(
            "rejected connection on peer endpoint",
            ("remote-addr", remote?.ToString()),
            ("member", from.ToString()),
            ("error", reason),
            ("rejected", count)
        );
        // Start scripts wait for this line, or the cluster ID mismatch line, to detect an unusable data directory.
        if (answer.Refusal == PeerRefusal.OtherMember)
            logger.Warn("ignored streaming request; ID mismatch", ("remote-peer-id-from", from.ToString()));
    }
}
