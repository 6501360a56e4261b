using System.Globalization;
using KvStore.Grpc.Server;
using KvStore.Platform.Linux;

namespace KvStore.Server;

/// <summary>
/// Hides a large host's further processors from the runtime, so that its thread pool has one queue (ADR 0081). All
/// fairness between clients relies on work being taken in the order in which it was queued.
/// </summary>
internal static class LargeHost
{
    private const string Variable = "DOTNET_PROCESSOR_COUNT";

    private static string? _failure;

    private static string Count => Processors.OneQueueMax.ToString(CultureInfo.InvariantCulture);

    /// <summary>On a large host, starts the program again. Call this first in Main.</summary>
    public static void HideProcessors()
    {
        if (!Processors.HasSeveralQueues || !OperatingSystem.IsLinux())
            return;
        _failure =
            Environment.GetEnvironmentVariable(Variable) == Count
                ? "the runtime ignores the variable"
                : ProcessRestart.WithVariable(Variable, Count);
    }

    public static void WarnIfNotHidden(ILogger logger)
    {
        if (_failure is not null)
            logger.Warn(
                "cannot restart with fewer processors, so a flood of calls can delay other clients",
                ("error", _failure),
                ("advice", $"set {Variable}={Count}")
            );
    }
}
