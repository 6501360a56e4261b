using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Decides how many bytes of its clients' writes a member may have in the log. The log cannot be reordered, so the
/// excess of a flood must wait in front of it (ADR 0076). Not thread-safe.
/// </summary>
/// <remarks>
/// <code>window = floor ÷ voters + rate × idle × wait ÷ 6, and at most the largest size</code>
/// The rate is that of this member's applied writes: each adds its cost, and the sum decays with a time constant of one
/// second. The wait is that of the most urgent queued write; a deadline that is 4 s shorter than the server's timeout
/// counts as about 4 s of waiting. Idle is the share of time in which the Apply lane has no work: in front of a busy
/// lane, more writes would only wait.
/// A load that fits the floor never waits for room. If the window is too small for a slow disk or a far site, the wait
/// grows and opens it; with an idle lane, the wait settles below six commits. In a flood, the log holds the floor and
/// up to a sixth of the server's timeout. The voters divide the floor, because their writes share one log.
/// </remarks>
public sealed class WriteWindow(long floorBytes, long bytesMax)
{
    /// <summary>A link of 2 MB a second carries this floor in a third of etcdctl's timeout.</summary>
    public const long FloorBytesDefault = 3 << 20;

    /// <summary>
    /// With a larger divisor, the writes of a busy cluster time out on slow disks. With a smaller divisor, those of a
    /// quiet client time out behind a flood on a narrow link.
    /// </summary>
    private const int WaitDivisor = 6;

    private const int FloorPerReserve = 8;
    private const double ProbeBytesPerSecond = 512 << 10;
    private const double ProbeDelayPerAge = 0.75;
    private const double ProbeDelaySecondsMin = 0.5;

    /// <summary>
    /// A write may use the reserve only if this many writes of its size would fit into the free part. That leaves room
    /// for smaller writes.
    /// </summary>
    private const int SmallWritesMin = 16;

    /// <summary>
    /// The fixed cost of an entry, which is added to its size. With this value, a member applies about the same cost
    /// per second for small puts as for large ones.
    /// </summary>
    private const int EntryBytes = 512;

    /// <summary>The idle share is a moving average over this many ticks: by default, two seconds.</summary>
    private const int IdleTicks = 20;

    private double _idleShare = 1;
    private double _bytesPerSecond;
    private Instant _measuredAt;

    public int Voters { get; set; } = 1;

    private long Floor => Math.Min(floorBytes / Math.Max(Voters, 1), bytesMax);

    /// <summary>The bytes that a command takes of the window.</summary>
    public static long CostOf(int commandBytes) => EntryBytes + commandBytes;

    /// <summary>
    /// How long a full window waits without a reply before it admits one write as a probe. For large writes, the delay
    /// grows with the age of the oldest write in the log, or the probes would swamp a narrow link.
    /// </summary>
    public static TimeSpan ProbeDelay(long lastCost, TimeSpan age)
    {
        var secondsMax = ProbeDelaySecondsMin + (lastCost / ProbeBytesPerSecond);
        return TimeSpan.FromSeconds(Math.Clamp(age.TotalSeconds * ProbeDelayPerAge, ProbeDelaySecondsMin, secondsMax));
    }

    public long BytesAt(Instant now, TimeSpan wait) =>
        (long)Math.Min(Floor + (RateAt(now) * _idleShare * wait.TotalSeconds / WaitDivisor), bytesMax);

    public bool FitsReserve(long cost, long usedBytes) =>
        usedBytes + (SmallWritesMin * cost) <= Floor / FloorPerReserve;

    public void OnApplied(long cost, Instant now)
    {
        _bytesPerSecond = RateAt(now) + cost;
        _measuredAt = now;
    }

    public void OnTick(bool isApplying) => _idleShare += ((isApplying ? 0 : 1) - _idleShare) / IdleTicks;

    private double RateAt(Instant now) => _bytesPerSecond * Math.Exp(-(now - _measuredAt).TotalSeconds);
}
