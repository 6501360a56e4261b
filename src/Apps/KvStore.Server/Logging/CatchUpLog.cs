using KvStore.Node;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>Logs how members catch up, on the leader and on the member itself. Only the tick thread calls it.</summary>
internal sealed class CatchUpLog(ILogger logger)
{
    /// <summary>
    /// How often progress is logged, so that it stays among the log's last lines. A new catch-up stage or problem is
    /// logged at once.
    /// </summary>
    private static readonly TimeSpan _repeatAfter = TimeSpan.FromSeconds(10);

    private readonly Dictionary<MemberId, (CatchUp Report, Instant At)> _logged = [];

    public void OnTick(Instant now, IReadOnlyList<CatchUp> reports)
    {
        if (reports.Count == 0)
            _logged.Clear();
        foreach (var report in reports)
        {
            if (report.Stage == CatchUpStage.Done)
            {
                if (_logged.Remove(report.Member))
                    logger.Info("member has caught up", ("member", report.Member.ToString()), ("took", report.Elapsed));
            }
            else if (
                !_logged.TryGetValue(report.Member, out var last)
                || now - last.At >= _repeatAfter
                || (last.Report.Stage, last.Report.Problem) != (report.Stage, report.Problem)
            )
            {
                _logged[report.Member] = (report, now);
                Log(report);
            }
        }
    }

    private void Log(CatchUp report)
    {
        (string, object?)[] fields =
        [
            ("member", report.Member.ToString()),
            ("stage", report.StageName),
            ("received-bytes", report.BytesDone),
            ("remaining-bytes", report.BytesLeft),
            ("remaining-entries", report.EntriesLeft),
            ("bytes-per-second", report.BytesPerSecond),
        ];
        if (report.Problem != CatchUpProblem.None)
            logger.Warn(
                "member cannot catch up",
                [.. fields, ("reason", report.Problem.Name()), ("error", report.Problem.Text())]
            );
        else
            logger.Info(
                "member is catching up",
                report.TimeLeft is { } left ? [.. fields, ("time-left", left)] : fields
            );
    }
}
