using System.Globalization;

namespace KvStore.Grpc.Server;

/// <summary>
/// The number of processors that the server is sized for. A container without a CPU limit sees all processors of its
/// host, however small its share is. So each count of threads, permits or buffers follows this capped number
/// (ADR 0081).
/// </summary>
public static class Processors
{
    /// <summary>
    /// With more processors, .NET's thread pool has further queues for the work that its own threads queue, and empties
    /// those first (ThreadPoolWorkQueue.cs). Reads of sockets and replies of the lanes then wait behind any flood.
    /// </summary>
    public const int OneQueueMax = 32;

    public static bool HasSeveralQueues => Environment.ProcessorCount > OneQueueMax;

    /// <summary>
    /// The available processors, up to the garbage collector's MaxHeapCount. That setting holds the cap, because the
    /// collector needs it before any code of the program runs. KvStore.Server.csproj sets it.
    /// </summary>
    public static int Count { get; } =
        GC.GetConfigurationVariables().GetValueOrDefault("MaxHeapCount") is long cap and > 0
            ? (int)Math.Min(Environment.ProcessorCount, cap)
            : Environment.ProcessorCount;

    /// <summary>
    /// Sizes .NET's thread pool and its shared array pool for <see cref="Count"/> processors. Call this first in Main,
    /// because the array pool reads its setting only once.
    /// </summary>
    public static void LimitRuntimePools()
    {
        Environment.SetEnvironmentVariable(
            "DOTNET_SYSTEM_BUFFERS_SHAREDARRAYPOOL_MAXPARTITIONCOUNT",
            Count.ToString(CultureInfo.InvariantCulture)
        );
        ThreadPool.GetMinThreads(out _, out var ports);
        ThreadPool.SetMinThreads(Count, ports);
        // The pool keeps aiming at its former minimum until its maximum is lowered for a moment.
        ThreadPool.GetMaxThreads(out var workersMax, out var portsMax);
        ThreadPool.SetMaxThreads(Count, portsMax);
        ThreadPool.SetMaxThreads(workersMax, portsMax);
    }
}
