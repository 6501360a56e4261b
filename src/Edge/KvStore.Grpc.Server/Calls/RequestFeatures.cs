using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Fast access to the request features that every call needs. It uses the indexer, because
/// <see cref="IFeatureCollection.Get"/> and Set are generic virtual methods, which Native AOT looks up in a table each
/// time.
/// </summary>
public static class RequestFeatures
{
    // No checked cast, which would search the thirty interfaces of Kestrel's request. A feature is always stored under
    // its own type.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static T? Find<T>(this IFeatureCollection features)
        where T : class => Unsafe.As<T>(features[typeof(T)]);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static void Replace<T>(this IFeatureCollection features, T feature)
        where T : class => features[typeof(T)] = feature;
}
