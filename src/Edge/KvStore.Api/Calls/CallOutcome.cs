using Grpc.Core;
using KvStore.Grpc;
using KvStore.Grpc.Server;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

internal static class CallOutcome
{
    public static void ThrowIfRefused(this EtcdError? error)
    {
        if (error is not null)
            throw error.ToException();
    }

    public static Reply OrThrow(this Reply reply)
    {
        reply.Error.ThrowIfRefused();
        return reply;
    }

    public static RpcException ToException(this EtcdError error) => new(error.ToPackageStatus());

    /// <summary>Ends the call with the error, without the cost of an exception. Use it for frequent errors.</summary>
    public static EncodedAnswer Refuse(this ServerCallContext context, EtcdError error)
    {
        SendReason(GrpcCall.Of(context), error);
        context.Status = error.ToPackageStatus();
        return EncodedAnswer.None;
    }

    /// <summary>Returns the status that refuses a call before its handler runs.</summary>
    public static GrpcStatus Refuse(this GrpcCall call, EtcdError error)
    {
        SendReason(call, error);
        return error.ToStatus();
    }

    private static void SendReason(GrpcCall call, EtcdError error)
    {
        if (error.Reason is { } reason)
            call.Trailers = new() { { RefusalReasons.Trailer, reason } };
    }
}
