using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Grpc.Server;

/// <summary>
/// Reads and replaces features that every call needs. <see cref="IFeatureCollection.Get"/> and its Set are generic
/// virtual methods, which a native program looks up in a table each time. The indexer is a plain call.
/// </summary>
public static class RequestFeatures
{
    // No cast: it would search the thirty interfaces of Kestrel's request. A feature is always stored under its own
    // type.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static T? Find<T>(this IFeatureCollection features)
        where T : class => Unsafe.As<T>(features[typeof(T)]);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal static void Replace<T>(this IFeatureCollection features, T feature)
        where T : class => features[typeof(T)] = feature;
}
