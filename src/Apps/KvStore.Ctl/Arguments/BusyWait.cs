using KvStore.Client;
using KvStore.Grpc.Client;

namespace KvStore.Ctl;

/// <summary>
/// Decides how long a command that makes many calls retries after a busy member or a rate limit has refused a call.
/// Thread-safe.
/// </summary>
internal sealed class BusyWait(Invocation call)
{
    /// <summary>The default of `--command-timeout`. A user who waits longer is told why, once.</summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromSeconds(5);

    private int _hasWarned;

    public bool WaitsAfter(BusyRefusal refusal)
    {
        // A rate limit always lets a call through in the end, so no timeout applies.
        if (refusal.Failure.IsRateLimit())
            return !PlanWriter.ShouldSplit(refusal);
        if (call.IsGiven(GlobalFlags.CommandTimeoutFlag) && refusal.Waited >= GlobalFlags.CommandTimeout(call.Line))
            return false;
        if (refusal.Waited >= _silenceMax && Interlocked.Exchange(ref _hasWarned, 1) == 0)
        {
            call.Errors.Write(WarningLine.Of("the member is busy; still trying", "error", refusal.Failure.Message));
            call.Errors.Flush();
        }

        return true;
    }
}
