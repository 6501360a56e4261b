using KvStore.Node;

namespace KvStore.Api;

/// <summary>The metrics of members that are behind. A member has samples only until it has caught up.</summary>
internal static class CatchUpMetrics
{
    public static void Write(PrometheusText text, IReadOnlyList<CatchUp> reports)
    {
        void Family(string name, Func<CatchUp, double?> value, Func<CatchUp, string>? moreLabels = null)
        {
            text.Family(name);
            foreach (var report in reports)
            {
                if (value(report) is { } known)
                    text.Sample(name, $"member=\"{report.Member}\"{moreLabels?.Invoke(report)}", known);
            }
        }

        Family(
            "kvstore_catch_up_elapsed_seconds",
            static report => report.Elapsed.TotalSeconds,
            static report => $",stage=\"{report.StageName}\""
        );
        Family("kvstore_catch_up_received_bytes", static report => report.BytesDone);
        Family("kvstore_catch_up_remaining_bytes", static report => report.BytesLeft);
        Family("kvstore_catch_up_remaining_entries", static report => report.EntriesLeft);
        Family("kvstore_catch_up_remaining_seconds", static report => report.TimeLeft?.TotalSeconds);
        Family("kvstore_catch_up_bytes_per_second", static report => report.BytesPerSecond);
        Family(
            "kvstore_catch_up_blocked",
            static report => report.Problem == CatchUpProblem.None ? null : 1,
            static report => $",reason=\"{report.Problem.Name()}\""
        );
    }
}
