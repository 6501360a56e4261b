using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Keeps the process's anonymous memory below the budget, with room for its code (ADR 0048). The budget's shares omit
/// memory that is freed but not returned to the system: for a busy block cache, the C library holds twice the cache's
/// size. Not thread-safe. See RECLAIMING.md.
/// </summary>
/// <param name="ownBytesMax">Above this size, the remedies run.</param>
/// <param name="ownBytes">Measures the process.</param>
/// <param name="remedies">
/// Ways to free memory, cheapest first. Each runs only if the earlier ones were not enough. The first also runs after
/// much growth.
/// </param>
/// <param name="time">Times the remedies.</param>
internal sealed class OwnMemoryGuard(
    long ownBytesMax,
    Func<long> ownBytes,
    IReadOnlyList<Action> remedies,
    TimeProvider time
)
{
    /// <summary>
    /// When the process has grown by this much, the cheapest way to free memory runs. Cache blocks are freed in one
    /// malloc arena and allocated in another, so the process can grow without need.
    /// </summary>
    private const long GrowthBytesMax = 64L << 20;

    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(500);

    private Instant _due;
    private long _afterRemedies;

    /// <summary>
    /// RssAnon, from statm in proc(5): resident memory without file pages. Zero if it is unavailable.
    /// </summary>
    public static long OfProcess()
    {
        try
        {
            var pages = File.ReadAllText("/proc/self/statm").Split(' ');
            var resident = long.Parse(pages[1], CultureInfo.InvariantCulture);
            var ofFiles = long.Parse(pages[2], CultureInfo.InvariantCulture);
            return (resident - ofFiles) * Environment.SystemPageSize;
        }
        catch (Exception unknown) when (unknown is IOException or UnauthorizedAccessException or OutOfMemoryException)
        {
            return 0;
        }
    }

    public void OnTick(Instant now)
    {
        if (now < _due)
            return;
        var started = time.GetTimestamp();
        var own = ownBytes();
        var hasGrown = own > _afterRemedies + GrowthBytesMax;
        for (var i = 0; i < remedies.Count && (own > ownBytesMax || (i == 0 && hasGrown)); i++)
        {
            remedies[i]();
            own = ownBytes();
            _afterRemedies = own;
        }

        // Freeing memory delays Raft's tick, so wait ten times as long as it took: it then gets at most a tenth of the
        // time.
        var rest = 10 * time.GetElapsedTime(started);
        _due = now + (rest > _period ? rest : _period);
    }
}
