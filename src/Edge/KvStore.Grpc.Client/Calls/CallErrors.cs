using Google.Protobuf;
using Grpc.Core;
using PackageCode = Grpc.Core.StatusCode;

namespace KvStore.Grpc.Client;

/// <summary>
/// Turns call failures into the errors of etcd's client. Grpc.Net.Client has other texts, but keeps the causing
/// exception.
/// </summary>
internal static class CallErrors
{
    private const string Unreadable =
        "grpc: failed to unmarshal the received message: proto: cannot parse invalid wire-format data";

    /// <summary>
    /// Grpc.Net.Client's text for an answer without a status. Its code, Cancelled, does not identify this case.
    /// </summary>
    private const string NoStatus = "No grpc-status found on response.";

    /// <summary>
    /// Grpc.Net.Client's text for an answer far above the size limit. Its code, ResourceExhausted, is also used by
    /// servers.
    /// </summary>
    private const string Oversize = "Received message exceeds the maximum configured message size.";

    /// <param name="failure">The exception.</param>
    /// <param name="deadline">The deadline of the call.</param>
    /// <param name="previous">
    /// Why the previous attempt failed. If the deadline passes between attempts, this is the useful reason.
    /// </param>
    public static GrpcException Translate(Exception failure, CallDeadline deadline, GrpcException? previous = null) =>
        ((failure as RpcException)?.Status.DebugException ?? failure) switch
        {
            RpcException answered => OfAnswer(answered, previous),
            GrpcException known => known,
            InvalidProtocolBufferException broken => OfMessage(Unreadable, broken),
            InvalidDataException broken => OfMessage(GrpcTexts.TruncatedMessage, broken),
            var cause => TransportErrors.Translate(cause, deadline, endpoint: "", previous),
        };

    public static T Read<T>(Func<ReadOnlyMemory<byte>, T> read, ReadOnlyMemory<byte> answer) =>
        Read(static (bytes, given) => given(bytes), answer, read);

    /// <summary>
    /// Parses an answer, and fails the call if it is invalid. <paramref name="state"/> is passed to
    /// <paramref name="read"/>, which avoids a closure.
    /// </summary>
    public static T Read<TState, T>(
        Func<ReadOnlyMemory<byte>, TState, T> read,
        ReadOnlyMemory<byte> answer,
        TState state
    )
    {
        try
        {
            return read(answer, state);
        }
        catch (InvalidProtocolBufferException broken)
        {
            throw OfMessage(Unreadable, broken);
        }
    }

    private static GrpcException OfMessage(string text, Exception broken) =>
        new(new GrpcStatus(StatusCode.Internal, text), inner: broken);

    private static GrpcException OfAnswer(RpcException answered, GrpcException? previous) =>
        answered.Status switch
        {
            { StatusCode: PackageCode.OK } => new GrpcException(StatusCode.Unavailable, "the call has ended"),
            { StatusCode: PackageCode.Cancelled, Detail: NoStatus } => new GrpcException(
                StatusCode.Internal,
                "server closed the stream without sending trailers"
            ),
            { StatusCode: PackageCode.ResourceExhausted, Detail: Oversize } => new GrpcException(
                new GrpcStatus(StatusCode.ResourceExhausted, Oversize),
                inner: new InvalidDataException(Oversize)
            ),
            // Grpc.Net.Client's own timer ended the call.
            { StatusCode: PackageCode.DeadlineExceeded, Detail: "" } => new GrpcException(
                new GrpcStatus(StatusCode.DeadlineExceeded, GrpcTexts.DeadlineExceeded),
                inner: previous
            ),
            var status => new GrpcException(
                new GrpcStatus((StatusCode)status.StatusCode, status.Detail),
                PackageOptions.Of(answered.Trailers)
            ),
        };
}
