namespace KvStore.Platform;

/// <summary>
/// The maximum size of one request, and the limits derived from it. A member accepts every request that another may
/// have accepted, whatever its own --max-request-bytes: the flag can differ between members and starts, and the log
/// keeps earlier requests.
/// </summary>
public static class RequestSizes
{
    /// <summary>
    /// The largest value of --max-request-bytes. In several places one request is one array, and an array is limited to
    /// 2 GiB.
    /// </summary>
    public const int RequestBytesMax = 512 << 20;

    /// <summary>A frame between members: one request of the largest size, with the fields around it.</summary>
    public const int FrameBytesMax = RequestBytesMax + SurroundingBytesMax;

    /// <summary>
    /// The maximum size of an answer to a client (except a streamed range) or to another member: the largest value that
    /// one request can store, plus the fields around it.
    /// </summary>
    public const int AnswerBytesMax = RequestBytesMax + SurroundingBytesMax;

    /// <summary>A generous allowance for the fields around a request.</summary>
    private const int SurroundingBytesMax = 1 << 20;
}
