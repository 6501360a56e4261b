using KvStore.Grpc.Client;
using KvStore.Protocol.Etcd;

namespace KvStore.Client;

/// <summary>
/// Keeps keep-alive streams open for a moment after their first answer, so that other sessions can renew on them. A new
/// stream costs more than its renewal. Thread-safe.
/// </summary>
/// <remarks>
/// A stream carries one renewal at a time. etcd answers a stream's renewals one after another, so a slow renewal would
/// otherwise use up the time of other sessions.
/// </remarks>
internal sealed class RenewalStreams(CallSender sender)
{
    /// <summary>Enough for the renewals that usually overlap, and far below any server's stream limit.</summary>
    private const int KeptMax = 8;

    /// <summary>
    /// How long a stream is kept: less than a third of the shortest lease, so it closes before any of its leases is due
    /// again. Renewals thus keep moving between members. Also, while a stream is open, etcd's proxy renews its leases
    /// on a schedule of its own, and answers only then.
    /// </summary>
    private static readonly TimeSpan _keepTime = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly HashSet<RenewalStream> _kept = [];
    private readonly List<RenewalStream> _idle = [];

    /// <summary>Takes an idle stream, or returns null. Pass it to <see cref="Keep"/>, or dispose it.</summary>
    public RenewalStream? TryTake(string? token)
    {
        lock (_lock)
        {
            var stream = _idle.FindLast(idle => idle.Token == token);
            if (stream is not null)
                _idle.Remove(stream);
            return stream;
        }
    }

    /// <summary>Takes over a stream whose renewal was answered. Closes it if there is no room, or it is old.</summary>
    public void Keep(RenewalStream stream, bool isNew)
    {
        bool isKept;
        lock (_lock)
        {
            isKept = isNew ? _kept.Count < KeptMax && _kept.Add(stream) : _kept.Contains(stream);
            if (isKept)
                _idle.Add(stream);
        }

        if (!isKept)
            stream.Call.Dispose();
        else if (isNew)
            _ = ExpireAsync(stream);
    }

    private async Task ExpireAsync(RenewalStream stream)
    {
        await Task.Delay(_keepTime, sender.Options.Time, sender.Disposed)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        bool wasIdle;
        lock (_lock)
        {
            _kept.Remove(stream);
            wasIdle = _idle.Remove(stream);
        }

        if (wasIdle)
            stream.Call.Dispose();
    }
}

/// <summary>A keep-alive stream, and the auth token with which it was opened.</summary>
internal sealed record RenewalStream(DuplexCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> Call, string? Token);
