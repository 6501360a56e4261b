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
}
