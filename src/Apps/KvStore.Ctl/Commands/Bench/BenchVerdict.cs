using KvStore.Load;
using static KvStore.Ctl.Amounts;

namespace KvStore.Ctl;

/// <summary>Fails a run that has measured nothing, and with `--fail-on-errors` a run that had errors.</summary>
internal static class BenchVerdict
{
    public static void Check(Invocation call, LoadResult calls)
    {
        if (calls.Done == 0)
            throw Failure(calls, WhyNothingWasMeasured(calls));
        if (!FailsOnErrors(call))
            return;
        RefuseFailures(calls);
        if (calls.UnansweredMicros > GlobalFlags.CommandTimeout(call.Line).TotalMicroseconds)
            throw Failure(calls, WhyACallIsLate(call, BenchText.Time(calls.UnansweredMicros)));
    }

    public static void Check(Invocation call, WatchResult result)
    {
        Check(call, result.Puts);
        if (result.Events.Done == 0)
            throw Failure(result.Events, "no event arrived in the measured time");
        if (!FailsOnErrors(call))
            return;
        RefuseFailures(result.Events);
        if (result.Missing > 0)
            throw Failure(result.Events, $"{Count(result.Missing)} events are missing");
    }

    private static bool FailsOnErrors(Invocation call) => call.Value(BenchFlags.FailOnErrorsFlag);

    /// <summary>With a rate, a call's time counts from when it was due, even if its client was still busy.</summary>
    private static string WhyACallIsLate(Invocation call, string time) =>
        call.IsGiven(BenchFlags.RateFlag)
            ? $"the calls fell {time} behind --rate; if the server is not the limit, raise --clients"
            : $"a call had no answer after {time}";

    private static string WhyNothingWasMeasured(LoadResult calls) =>
        calls switch
        {
            { DoneUnmeasured: > 0 } => $"{Count(calls.DoneUnmeasured)} calls succeeded, but none in the measured time",
            // The server may still apply a call that the end of the run has cancelled.
            { UnansweredMicros: > 0, Failures.Count: 0 } => "no call was answered in the measured time",
            { UnansweredMicros: > 0 } => "each call failed, or had no answer when the time was over",
            _ => "no call succeeded",
        };

    private static void RefuseFailures(LoadResult result)
    {
        var failed = result.Failures.Values.Sum() + result.FailedInWarmUp;
        var inWarmUp = result.FailedInWarmUp > 0 ? $", {Count(result.FailedInWarmUp)} of them in the warm-up" : "";
        if (failed > 0)
            throw Failure(result, $"{Count(failed)} calls failed{inWarmUp}");
    }

    /// <summary>Adds the most frequent error of the run to the text.</summary>
    private static CtlException Failure(LoadResult result, string text)
    {
        if (result.Failures.Count > 0)
            text += $" ({GoText.Of(result.Failures.MaxBy(static failure => failure.Value).Key)})";
        return CtlException.Failure($"{result.Workload}: {text}");
    }
}
