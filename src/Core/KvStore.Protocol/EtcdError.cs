namespace KvStore.Protocol;

/// <summary>
/// An error with etcd's status code and exact text, which clients compare. It is a value: null means "no error", and no
/// exception crosses projects.
/// </summary>
public sealed record EtcdError(GrpcCode Code, string Text)
{
    /// <summary>
    /// Why the server refused a call for load, for its own metrics and log; null for other errors. Clients never see
    /// the cause, so it does not count for equality.
    /// </summary>
    public string? OverloadCause { get; init; }

    /// <summary>
    /// The code from <see cref="RefusalReasons"/> that clients get with this error, or null. Equality ignores it.
    /// </summary>
    public string? Reason { get; init; }

    public bool Equals(EtcdError? other) => other is not null && Code == other.Code && Text == other.Text;

    public override int GetHashCode() => HashCode.Combine(Code, Text);

    public override string ToString() => Code + ": " + Text;
}

/// <summary>The status codes of gRPC (grpc/doc/statuscodes.md). The numbers are on the wire.</summary>
public enum GrpcCode
{
    Ok = 0,
    Canceled = 1,
    Unknown = 2,
    InvalidArgument = 3,
    DeadlineExceeded = 4,
    NotFound = 5,
    AlreadyExists = 6,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    FailedPrecondition = 9,
    Aborted = 10,
    OutOfRange = 11,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    DataLoss = 15,
    Unauthenticated = 16,
}
