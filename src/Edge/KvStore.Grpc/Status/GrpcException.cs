namespace KvStore.Grpc;

/// <summary>
/// Thrown when a call ends with a status other than OK. Handlers on the server may throw it, too. For common errors
/// they set the status instead, because an exception costs more than the whole call.
/// </summary>
public class GrpcException : Exception
{
    public GrpcException(StatusCode code, string message)
        : this(new GrpcStatus(code, message)) { }

    public GrpcException(GrpcStatus status, Metadata? trailers = null, Exception? inner = null)
        : base(status.Message, inner)
    {
        Status = status;
        Trailers = trailers ?? Metadata.Empty;
    }

    public GrpcStatus Status { get; }

    public StatusCode Code => Status.Code;

    /// <summary>Metadata sent after the messages.</summary>
    public Metadata Trailers { get; }

    /// <summary>
    /// True if the request certainly never left this process, because no connection could be made. Then any method can
    /// safely be repeated at another endpoint.
    /// </summary>
    public bool NeverSent { get; init; }

    /// <summary>
    /// True if the call was not sent, because the log-in for its token failed. The status is that of the log-in.
    /// </summary>
    public bool IsOfLogIn { get; init; }

    /// <summary>The endpoint of the last attempt, as it was configured. Null if it is not known.</summary>
    public string? Endpoint { get; set; }

    /// <summary>
    /// For an outage, readable text that lists the endpoints and why they failed. Null if the status says everything.
    /// </summary>
    public string? Detail { get; init; }

    /// <summary>The text of the <see cref="Status"/>, followed by the <see cref="Detail"/> if there is one.</summary>
    public override string Message => Detail is null ? base.Message : $"{base.Message} ({Detail})";
}
