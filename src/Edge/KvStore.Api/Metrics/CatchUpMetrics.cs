using KvStore.Node;

namespace KvStore.Api;

/// <summary>The metrics of members that are behind. A member has samples only until it has caught up.</summary>
internal static class CatchUpMetrics
{
    public static void Write(PrometheusText text, IReadOnlyList<CatchUp> reports)
    {
        void Family(Metric metric, Func<CatchUp, double?> value, Func<CatchUp, string>? moreLabels = null)
        {
            text.Family(metric);
            foreach (var report in reports)
            {
                if (value(report) is { } known)
                    text.Sample($"member=\"{report.Member}\"{moreLabels?.Invoke(report)}", known);
            }
        }

        Family(
            MetricTable.CatchUpElapsedSeconds,
            static report => report.Elapsed.TotalSeconds,
            static report => $",stage=\"{report.StageName}\""
        );
        Family(MetricTable.CatchUpReceivedBytes, static report => report.BytesDone);
        Family(MetricTable.CatchUpRemainingBytes, static report => report.BytesLeft);
        Family(MetricTable.CatchUpRemainingEntries, static report => report.EntriesLeft);
        Family(MetricTable.CatchUpRemainingSeconds, static report => report.TimeLeft?.TotalSeconds);
        Family(MetricTable.CatchUpBytesPerSecond, static report => report.BytesPerSecond);
        Family(
            MetricTable.CatchUpBlocked,
            static report => report.Problem == CatchUpProblem.None ? null : 1,
            static report => $",reason=\"{report.Problem.Name()}\""
        );
    }
}
