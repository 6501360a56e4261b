using System.Threading;
using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.Node;

/// <summary>
/// Decides which client calls a member refuses under sustained overload (ADR 0076). It refuses nothing until most calls
/// have been slow for <see cref="BurstTime"/>, or are sure to be, because that much work waits. From then on, a call
/// has <see cref="LatencyTarget"/>, or half of its timeout. It is refused if the work in flight, at the recent rate,
/// would take half of that time, or if it has waited a quarter of that time to be read. One thread calls
/// <see cref="Tick"/>; any thread may call the other members.
/// </summary>
/// <remarks>
/// The election timeout scales the limits on latency, because operators raise it for slow disks and long distances.
/// </remarks>
public sealed class LoadShedder(TimeSpan electionTimeout, int inFlightMin = LoadShedder.InFlightMin)
{
    /// <summary>
    /// By default, a call that was read in time is not refused while less work than this is in flight, in the units
    /// of <see cref="CostOf"/>. This much keeps the batches of the log full, and so the rate at its best.
    /// </summary>
    public const int InFlightMin = 256;

    /// <summary>
    /// The bytes of a request that count as much as one more call. <see cref="InFlightMin"/> is then 1 MiB at most: a
    /// quarter of a connection's flow-control window, whose rest must stay open for the calls that are refused.
    /// </summary>
    private const int BytesPerUnit = 4 << 10;

    /// <summary>
    /// Reading and refusing a write costs about a fifth of doing it, so a flood could keep a member busy with refusals
    /// alone. Beyond this many units refused for each unit done, calls are accepted although they have waited too long
    /// to be read; flow control then slows their clients.
    /// </summary>
    private const int RefusedPerDoneMax = 4;

    /// <summary>
    /// This many late calls are admitted in each tick. A client on a slow link causes a few; a flood causes more.
    /// </summary>
    private const int SparedCalls = 4;

    /// <summary>Shedding ends when no call was refused for this long.</summary>
    private static readonly TimeSpan _calmTime = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The rate is a moving average over this time, which evens out stalls of the store and pauses of the garbage
    /// collector.
    /// </summary>
    private static readonly TimeSpan _rateTime = TimeSpan.FromSeconds(1);

    // Shorter election timeouts do not lower the limits, because clients' timeouts stay the same.
    private readonly TimeSpan _scale = TimeSpan.FromTicks(Math.Max(electionTimeout.Ticks, TimeSpan.TicksPerSecond));

    private long _inFlight;

    // The cost of the calls that have ended since the last tick: of all, of those that got a result, and of those that
    // got it within SlowLatency.
    private long _ended;
    private long _done;
    private long _doneFast;
    private volatile bool _hasRefused;

    // The calls since the last tick that have waited too long to be read.
    private int _lateCalls;

    private volatile bool _isShedding;
    private volatile bool _isRefusing;
    private double _unitsPerSecond;
    private long _refusableUnits;
    private Instant? _lastTick;
    private SlowPeriod _slowPeriod;
    private Instant _shedsUntil;
    private Instant _refusesUntil;

    /// <summary>
    /// How long calls may be slow before any is refused. etcd's request timeout allows as long for queues and disks.
    /// </summary>
    public static TimeSpan BurstTime { get; } = TimeSpan.FromSeconds(5);

    /// <summary>A call that takes longer is slow.</summary>
    public TimeSpan SlowLatency => _scale * 3 / 4;

    /// <summary>The time in which an admitted call should end while the member sheds load.</summary>
    public TimeSpan LatencyTarget => _scale * 6 / 10;

    /// <summary>True while late calls would be refused. A slow member with few calls refuses none.</summary>
    public bool IsShedding => _isShedding;

    /// <summary>True if a call was refused in the last few seconds.</summary>
    public bool IsRefusing => _isRefusing;

    /// <summary>The work that a request causes; 1 for a small request.</summary>
    public static int CostOf(int requestBytes) => 1 + (requestBytes / BytesPerUnit);

    /// <summary>True if a new call must be refused.</summary>
    /// <param name="cost">The call's cost.</param>
    /// <param name="waited">How long ago the call arrived.</param>
    /// <param name="timeout">The caller's timeout, from the call's arrival; null if it has none.</param>
    public bool Refuses(int cost, TimeSpan waited, TimeSpan? timeout)
    {
        if (!_isShedding || !IsLate(cost, waited, timeout))
            return false;
        _hasRefused = true;
        return true;
    }

    /// <summary>Counts an admitted call. Pass the same cost to <see cref="End"/>.</summary>
    public void Begin(int cost) => Interlocked.Add(ref _inFlight, cost);

    /// <param name="cost">The call's cost.</param>
    /// <param name="took">The time since the call arrived.</param>
    /// <param name="error">The call's error; null if it succeeded.</param>
    public void End(int cost, TimeSpan took, EtcdError? error)
    {
        Interlocked.Add(ref _inFlight, -cost);
        Interlocked.Add(ref _ended, cost);
        if (error is not null && IsUnfinished(error))
            return;
        Interlocked.Add(ref _done, cost);
        if (took <= SlowLatency)
            Interlocked.Add(ref _doneFast, cost);
    }

    /// <summary>Updates the rate, and starts or stops shedding. Call this several times a second.</summary>
    public void Tick(Instant now)
    {
        var passed = now - (_lastTick ?? now);
        var ended = Interlocked.Exchange(ref _ended, 0);
        var doneFast = Interlocked.Exchange(ref _doneFast, 0);
        var keepsUp = ended > 0 ? 2 * doneFast >= ended : Volatile.Read(ref _inFlight) == 0;
        var done = Interlocked.Exchange(ref _done, 0);
        if (passed > TimeSpan.Zero)
            UpdateRate(done, passed, isSaturated: _hasRefused || !keepsUp);
        if (keepsUp || _lastTick is null)
            _slowPeriod = new SlowPeriod(now, _unitsPerSecond);
        else
            _slowPeriod.Add(now, passed, done);
        _lastTick = now;

        if (_hasRefused || _slowPeriod.Outlasts(BurstTime, now, Volatile.Read(ref _inFlight)))
            _shedsUntil = now + _calmTime;
        if (_hasRefused)
            _refusesUntil = now + _calmTime;
        _hasRefused = false;
        Volatile.Write(ref _lateCalls, 0);
        _isShedding = now < _shedsUntil;
        _isRefusing = now < _refusesUntil;
    }

    private bool IsLate(int cost, TimeSpan waited, TimeSpan? timeout)
    {
        if (waited >= timeout)
            return true;
        // Half of the caller's timeout is left as a margin for the error of the prediction.
        var allowed = timeout / 2 is { } half && half < LatencyTarget ? half : LatencyTarget;
        var inFlightMax = Math.Max(inFlightMin, (allowed / 2).TotalSeconds * Volatile.Read(ref _unitsPerSecond));
        if (Volatile.Read(ref _inFlight) >= inFlightMax)
            return true;
        // A call that was read late is refused even if nothing is in flight. Admitting such calls one by one would
        // make batches of one, and those take the processors that must read the backlog.
        return waited > allowed / 4 && TryTakeRefusal(cost);
    }

    private bool TryTakeRefusal(int cost) =>
        Interlocked.Increment(ref _lateCalls) > SparedCalls && Interlocked.Add(ref _refusableUnits, -cost) >= 0;

    private void UpdateRate(long done, TimeSpan passed, bool isSaturated)
    {
        var latest = done / passed.TotalSeconds;
        // A member that keeps up does only what it is offered, which does not show that it could do less than before.
        var weight = isSaturated || latest > _unitsPerSecond ? Math.Min(passed / _rateTime, 1) : 0;
        Volatile.Write(ref _unitsPerSecond, _unitsPerSecond + (weight * (latest - _unitsPerSecond)));
        Volatile.Write(ref _refusableUnits, (long)(RefusedPerDoneMax * _unitsPerSecond * passed.TotalSeconds));
    }

    /// <summary>True if the call timed out, was abandoned or found a full queue. Any other error is a result.</summary>
    private static bool IsUnfinished(EtcdError error) =>
        error.Code is GrpcCode.Canceled or GrpcCode.DeadlineExceeded or GrpcCode.Unavailable
        || error.OverloadCause is not null;
}
