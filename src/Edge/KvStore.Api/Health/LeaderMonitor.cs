using KvStore.Grpc.Server;
using KvStore.Node;
using KvStore.Protocol;

namespace KvStore.Api;

/// <summary>
/// Refuses or ends calls that require a leader (metadata hasleader). Without a leader, new calls are refused unless one
/// was lost less than two election timeouts ago. Streams end after three election timeouts without a leader, as in
/// etcd's stream interceptor, and share one timer. A hung member also refuses and ends them if it knows a healthy
/// member; for lease renewals see <see cref="IsLeftBehind"/>.
/// </summary>
/// <remarks>
/// An etcd follower notices a dead leader only after one to two election timeouts, and accepts calls meanwhile. This
/// member notices at once, so it holds new calls that long for the next leader. Otherwise etcd's clients would get "no
/// leader" in each election, and many would end their watches.
/// </remarks>
public sealed class LeaderMonitor : IDisposable
{
    private const int MissesMax = 3;
    private const string KeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";

    private readonly IKvNode _node;
    private readonly TimeSpan _overdue;
    private readonly ApiOptions _options;
    private ITimer? _timer;
    private CancellationTokenSource _lost = new();
    private CancellationTokenSource _lostForRenewals = new();
    private CancellationTokenSource _suspended = new();
    private int _misses;
    private int _isPolling;

    public LeaderMonitor(IKvNode node, ApiOptions options)
    {
        _node = node;
        _overdue = 2 * options.ElectionTimeout;
        _options = options;
    }

    /// <summary>True if there is a leader, or the last one was lost less than two election timeouts ago.</summary>
    public bool HasLeaderSoon
    {
        get
        {
            var status = _node.Status;
            return status.HasLeader || (status.LeaderLostAt is { } lost && _node.Now - lost < _overdue);
        }
    }

    /// <summary>
    /// True if a node thread has been stalled for as long as an election may take (two election timeouts), and clients
    /// would be better served by another member.
    /// </summary>
    private bool Hangs => _node.Stall is { IsHang: true, SendsClientsAway: true } stall && stall.Duration >= _overdue;

    /// <summary>
    /// True if this member hangs while the cluster makes progress. Only then does it refuse lease renewals. A hung
    /// member can usually still answer or forward renewals, and if all members refused them, the leader would keep
    /// counting the TTLs down and leases would expire (invariant N-11).
    /// </summary>
    private bool IsLeftBehind =>
        Hangs
        && _node.Stall?.Kind switch
        {
            StallKind.Consensus => true,
            StallKind.Log or StallKind.Apply => _node.Status is { IsLeader: false } status
                && status.AppliedIndex < status.CommitIndex,
            _ => false,
        };

    public void Dispose()
    {
        _timer?.Dispose();
        _lost.Dispose();
        _lostForRenewals.Dispose();
        _suspended.Dispose();
    }

    /// <summary>Whether a new call that requires a leader is accepted.</summary>
    internal bool Admits(GrpcCall call) => HasLeaderSoon && !(call.Method.Path == KeepAlivePath ? IsLeftBehind : Hangs);

    /// <summary>
    /// Creates a stream's cancellation source. It fires with the call, when this member is suspended, or when a
    /// required leader is lost.
    /// </summary>
    internal CancellationTokenSource Link(GrpcCall call, out CancellationToken leaderLost)
    {
        leaderLost =
            RequestRules.WantsLeader(call) || _node.Status.IsLearner ? LeaderLost(call) : CancellationToken.None;
        return CancellationTokenSource.CreateLinkedTokenSource(call.CancellationToken, leaderLost);
    }

    /// <summary>The error for a stream that this monitor has ended.</summary>
    internal EtcdError Cause =>
        _node.Status.Suspension is { } suspension ? KvStoreErrors.Suspended(suspension.Reason) : EtcdErrors.NoLeader;

    /// <summary>
    /// Waits for the task. False if, checked once per tick, the member has been without a leader for two election
    /// timeouts.
    /// </summary>
    internal async ValueTask<bool> WaitUnlessOverdueAsync(Task task)
    {
        if (task.IsCompleted)
            return true;
        using var ticks = new PeriodicTimer(_options.TickInterval, _options.Time);
        while (await Task.WhenAny(task, ticks.WaitForNextTickAsync().AsTask()).ConfigureAwait(false) != task)
        {
            if (!HasLeaderSoon)
                return false;
        }

        return true;
    }

    /// <summary>A token that is cancelled when the leader counts as lost. Later streams get a new token.</summary>
    private CancellationToken LeaderLost(GrpcCall call)
    {
        // The timer starts with the first client that requires a leader, because most members never have one.
        if (Interlocked.Exchange(ref _isPolling, 1) == 0)
            _timer = _options.Time.CreateTimer(
                static monitor => ((LeaderMonitor)monitor!).Poll(),
                this,
                _options.ElectionTimeout,
                _options.ElectionTimeout
            );
        if (!RequestRules.WantsLeader(call))
            return Volatile.Read(ref _suspended).Token;
        return (
            call.Method.Path == KeepAlivePath ? Volatile.Read(ref _lostForRenewals) : Volatile.Read(ref _lost)
        ).Token;
    }

    private void Poll()
    {
        var status = _node.Status;
        _misses = status.HasLeader ? 0 : _misses + 1;
        // End a suspended member's streams, which would otherwise go silent or deliver wrong data.
        var isSuspended = status.Suspension is not null;
        if (isSuspended)
            Interlocked.Exchange(ref _suspended, new CancellationTokenSource()).Cancel();
        if (_misses >= MissesMax || isSuspended || Hangs)
            Interlocked.Exchange(ref _lost, new CancellationTokenSource()).Cancel();
        if (_misses >= MissesMax || isSuspended || IsLeftBehind)
            Interlocked.Exchange(ref _lostForRenewals, new CancellationTokenSource()).Cancel();
    }
}
