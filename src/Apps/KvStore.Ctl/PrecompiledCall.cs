using System.Runtime.CompilerServices;
using Grpc.Core;
using KvStore.Grpc.Client;
using PackageCallOptions = Grpc.Core.CallOptions;

namespace KvStore.Ctl;

/// <summary>
/// Makes the native compiler prepare the types of a unary call. For a generic virtual method, such as that of
/// <see cref="CallInvoker"/>, it leaves them to the program's first call, where they cost a seventh of a command's CPU
/// time. For a direct call it prepares them.
/// </summary>
internal static class PrecompiledCall
{
    private const string PackageInvoker = "Grpc.Net.Client.Internal.HttpClientCallInvoker, Grpc.Net.Client";

    /// <summary>The compiler only has to see this call. kvctl never makes it.</summary>
    public static AsyncUnaryCall<EncodedMessage> Unary(
        CallInvoker invoker,
        Method<EncodedMessage, EncodedMessage> method,
        EncodedMessage request
    ) => AsyncUnaryCall(invoker, method, host: null, options: default, request);

    [UnsafeAccessor(UnsafeAccessorKind.Method)]
    private static extern AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        [UnsafeAccessorType(PackageInvoker)] object invoker,
        Method<TRequest, TResponse> method,
        string? host,
        PackageCallOptions options,
        TRequest request
    )
        where TRequest : class
        where TResponse : class;
}
