using Microsoft.AspNetCore.Http;

namespace KvStore.Grpc.Server;

/// <summary>
/// The data of a new call whose headers are valid. An application passes it to the constructor of
/// <see cref="GrpcCall"/>.
/// </summary>
public readonly struct CallStart
{
    internal GrpcMiddleware Middleware { get; init; }

    internal HttpContext Http { get; init; }

    internal IHeaderDictionary Headers { get; init; }

    internal string ContentType { get; init; }

    internal MethodEntry Entry { get; init; }

    internal TimeSpan? Timeout { get; init; }

    internal GrpcCall? Outer { get; init; }

    internal ConnectionMemory? Memory { get; init; }

    /// <summary>The total length of all header names and values.</summary>
    internal int HeaderBytes { get; init; }
}
