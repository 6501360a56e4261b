using KvStore.Grpc;

namespace KvStore.Benchmarks;

/// <summary>Tells the failures that end one trial from those that end the whole run.</summary>
internal static class TrialFailure
{
    /// <summary>Whether a server causes such an exception when it does not start, refuses, hangs or ends.</summary>
    public static bool Is(Exception failed) =>
        failed
            is InvalidOperationException
                or GrpcException
                or HttpRequestException
                or TimeoutException
                or IOException
                or OperationCanceledException;

    /// <summary>Returns the cause in words for a report. The error itself goes only to the standard error.</summary>
    public static string LogAndDescribe(Exception failed)
    {
        Console.Error.WriteLine(failed.Message);
        return failed switch
        {
            GrpcException { Code: StatusCode.DeadlineExceeded } => "a call timed out",
            GrpcException or HttpRequestException => "a call failed",
            TimeoutException or OperationCanceledException => "a step did not end in time",
            _ => "a member ended, or a step could not be completed",
        };
    }
}
