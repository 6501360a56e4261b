using KvStore.Grpc;
using KvStore.Grpc.Client;
using KvStore.Primitives;

namespace KvStore.Load;

/// <summary>A kind of load. Creates the clients.</summary>
internal interface IWorkload
{
    string Name { get; }

    /// <summary>Creates what the load needs, such as leases or keys. Not measured.</summary>
    Task PrepareAsync(LoadPlan plan, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Creates the client with this index, from 0. All clients share the plan's connections; each has its own random
    /// numbers.
    /// </summary>
    ILoadClient ClientOf(int number, LoadPlan plan, Prng random);

    /// <summary>The reason under which a failed call is counted.</summary>
    string ReasonOf(GrpcException failed) => $"{failed.Code}: {failed.Message}";
}

/// <summary>A client that sends one call at a time. Not thread-safe.</summary>
internal interface ILoadClient : IDisposable
{
    /// <summary>
    /// Sends one call and returns the size of the answer. Throws <see cref="KvStore.Grpc.GrpcException"/> if it failed.
    /// </summary>
    ValueTask<long> CallAsync(CancellationToken cancellationToken);
}

/// <summary>A client whose calls do not depend on each other.</summary>
internal sealed class UnaryClient(GrpcChannel channel, CallOptions options, Func<(string Path, byte[] Request)> next)
    : ILoadClient
{
    // This method is not async, because each await would throw the exception of a refused call once more.
    public ValueTask<long> CallAsync(CancellationToken cancellationToken)
    {
        var (path, request) = next();
        return new(channel.UnaryAsync<long>(path, request, static answer => answer.Length, options, cancellationToken));
    }

    public void Dispose() { }
}
