using System.Net.Http.Headers;
using KvStore.Protocol;

namespace KvStore.Grpc.Client;

/// <summary>
/// Remembers that a server has refused a call because it has no leader, as a member does that is cut off from its
/// peers (ADR 0042). Thread-safe.
/// </summary>
#pragma warning disable CA1001 // The sources have no timer, and calls may register with one after it was replaced.
internal sealed class LeaderAbsence(TimeProvider time)
#pragma warning restore CA1001
{
    /// <summary>The request header that makes a server without a leader refuse the call.</summary>
    public const string Header = "hasleader";

    public static readonly GrpcStatus Refusal = new(StatusCode.Unavailable, EtcdErrors.NoLeader.Text);

    /// <summary>
    /// How long one refusal counts. The next call then finds out whether the server has a leader again, which costs
    /// that call one round trip at most.
    /// </summary>
    private const int RememberedSeconds = 1;

    private CancellationTokenSource _next = new();
    private long _until = long.MinValue;

    public bool IsRecent =>
        Interlocked.Read(ref _until) is var until and not long.MinValue && until > time.GetTimestamp();

    /// <summary>Called for a refusal, at most once in <see cref="RememberedSeconds"/>. Any thread.</summary>
    public Action? OnNoticed { get; set; }

    /// <summary>Cancelled by the next <see cref="AbandonCalls"/>.</summary>
    public CancellationToken Next => Volatile.Read(ref _next).Token;

    /// <summary>Whether these headers or trailers of a response say that the server has no leader.</summary>
    public static bool IsRefusal(HttpHeaders headers) =>
        headers.NonValidated.TryGetValues("grpc-message", out var text)
        && FailureTable.SaysLeaderless(Uri.UnescapeDataString(text.ToString()));

    public void OnRefused()
    {
        if (IsRecent)
            return;
        Interlocked.Exchange(ref _until, time.GetTimestamp() + RememberedSeconds * time.TimestampFrequency);
        OnNoticed?.Invoke();
    }

    /// <summary>Ends the open calls that can be sent to another server.</summary>
    public void AbandonCalls() => _ = Interlocked.Exchange(ref _next, new CancellationTokenSource()).CancelAsync();
}
