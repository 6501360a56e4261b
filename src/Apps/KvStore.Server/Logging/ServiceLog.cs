using KvStore.Api;
using KvStore.Grpc.Server;
using Microsoft.AspNetCore.Http;
using Serilog;

namespace KvStore.Server;

/// <summary>Logs the events of the services. The log lines are etcd's, because alerts search for them.</summary>
internal static class ServiceLog
{
    public static ServiceEvents Events(ILogger logger, TimeProvider time)
    {
        // Throttle these lines, because anyone who reaches the port can send probes. Each cause has its own throttle,
        // so a new cause is logged at once.
        var throttles = Enum.GetValues<HealthCause>().ToDictionary(static cause => cause, _ => new LogThrottle(time));
        return new ServiceEvents
        {
            OnUnhealthy = (failure, body) =>
            {
                if (throttles[failure.Cause].ShouldLog(out var failures))
                    LogUnhealthy(logger, failure, body, failures);
            },
            OnKeysFull = (isFull, bytes) =>
                logger.Warn(
                    isFull
                        ? "the keys do not fit into this member's memory; raising the NOSPACE alarm: compact, delete keys, or raise the memory limit"
                        : "the keys fit into this member's memory again; run `kvctl alarm disarm` to allow writes",
                    ("key-bytes", bytes)
                ),
            OnDefragmentStarted = () => logger.Info("starting defragment"),
            OnSnapshotStarted = bytes => logger.Info("sending database snapshot to client", ("total-bytes", bytes)),
            OnSnapshotSent = (bytes, took) =>
                logger.Info("successfully sent database snapshot to client", ("total-bytes", bytes), ("took", took)),
            OnSnapshotFailed = cause => logger.Warn("failed to send database snapshot to client", ("error", cause)),
        };
    }

    public static LoadRefusals Refusals(ILogger logger, TimeProvider time) =>
        new(time, (overload, count) =>
            logger.Warn(
                "too many requests; refused or ended a call",
                ("cause", overload.Cause),
                ("advice", overload.Advice),
                ("refusals", count)
            )
        );

    private static void LogUnhealthy(ILogger logger, HealthFailure failure, string body, long failures)
    {
        switch (failure.Cause)
        {
            case HealthCause.Alarm:
                logger.Warn("serving /health false due to an alarm", ("alarm", failure.Detail));
                break;
            case HealthCause.Stall:
                logger.Warn("serving /health false; the member is stalled", ("cause", failure.Detail));
                break;
            case HealthCause.NoLeader:
                logger.Warn("serving /health false; no leader");
                break;
            case HealthCause.Read:
                logger.Warn("serving /health false; Range fails", ("error", failure.Detail));
                break;
        }

        logger.Warn(
            "/health error",
            ("output", body),
            ("status-code", StatusCodes.Status503ServiceUnavailable),
            ("failures", failures)
        );
    }
}
