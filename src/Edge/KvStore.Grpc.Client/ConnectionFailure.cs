namespace KvStore.Grpc.Client;

/// <summary>Why no connection to an endpoint could be made.</summary>
/// <param name="Endpoint">The endpoint, as it was configured.</param>
/// <param name="Cause">The kind of failure.</param>
/// <param name="Reason">The cause in words.</param>
public sealed record ConnectionFailure(string Endpoint, ConnectionCause Cause, string Reason)
{
    /// <summary>
    /// True if a step of connecting takes too long. The attempt may still be running, and may succeed.
    /// </summary>
    public bool IsSlow { get; init; }

    public bool IsTls => Cause != ConnectionCause.Network;

    /// <summary>
    /// True if every attempt will fail until somebody changes the settings or the files of the client or the server.
    /// </summary>
    public bool IsPermanent => Cause is not (ConnectionCause.Network or ConnectionCause.Handshake);

    /// <summary>
    /// The failed connection that caused an exception of a call. Null if the call failed for another reason.
    /// </summary>
    public static ConnectionFailure? Of(Exception? failure)
    {
        for (; failure is not null; failure = failure.InnerException)
        {
            if (
                failure is GrpcException
                {
                    Code: StatusCode.Unavailable,
                    NeverSent: true,
                    Endpoint: { } endpoint,
                    InnerException: { } cause and not GrpcException
                }
            )
                return Of(endpoint, cause);
        }

        return null;
    }

    public override string ToString() => $"{Endpoint}: {Reason}";

    // If the HTTP handler made the attempt, the dialer's exception is inside the handler's.
    internal static ConnectionFailure Of(string endpoint, Exception failure) =>
        (failure as DialException ?? failure.InnerException) is DialException known
            ? new ConnectionFailure(endpoint, known.Cause, known.Message)
            : new ConnectionFailure(endpoint, ConnectionCause.Network, TransportErrors.Reason(failure))
            {
                IsSlow = failure.GetBaseException() is SlowDialException,
            };
}
