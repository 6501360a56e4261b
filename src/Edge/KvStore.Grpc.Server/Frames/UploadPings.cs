namespace KvStore.Grpc.Server;

/// <summary>
/// Decides when to ping a client whose request arrives slowly. Kestrel sends nothing until half a window has arrived,
/// and the client's pings queue behind its request, so the client would consider this server dead. etcd needs no such
/// pings, because its windows are small. The reader reports what arrives, and the owner of the output what leaves.
/// </summary>
internal sealed class UploadPings(TimeProvider time)
{
    /// <summary>
    /// Pings begin after this many bytes were received with nothing sent back. A smaller unanswered request is not a
    /// slow upload; it is waiting for something, such as a lock.
    /// </summary>
    private const int UnansweredBytesMin = 4096;

    /// <summary>
    /// How long the server may send nothing before it pings: a third of the time after which KvStore's client probes a
    /// quiet connection.
    /// </summary>
    private static readonly TimeSpan _silenceMax = TimeSpan.FromMilliseconds(500);

    private long _sentAt;

    // The bytes received since the last flush, and the time of that flush. Used only by the reader.
    private long _unansweredBytes;
    private long _unansweredSince;

    /// <summary>Counts new bytes from the client. True if a ping is due.</summary>
    public bool OnReceived(long bytes)
    {
        var sentAt = Volatile.Read(ref _sentAt);
        _unansweredBytes = sentAt == _unansweredSince ? _unansweredBytes + bytes : bytes;
        _unansweredSince = sentAt;
        return _unansweredBytes >= UnansweredBytesMin && time.GetElapsedTime(sentAt) >= _silenceMax;
    }

    public void OnSent() => Volatile.Write(ref _sentAt, time.GetTimestamp());
}
