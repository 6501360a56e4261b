using System.Globalization;
using KvStore.Primitives;

namespace KvStore.Server;

/// <summary>
/// Keeps the memory that the system cannot take back below the budget, with room for the program's code (ADR 0048). The
/// shares do not count what is free but not given back: the C library holds twice the bytes of a busy block cache. One
/// thread.
/// </summary>
/// <param name="ownBytesMax">Above it, memory is given back.</param>
/// <param name="ownBytes">Measures the process.</param>
/// <param name="remedies">
/// Each gives memory back. A later one costs more, and runs only if the earlier ones were not enough. The first also
/// runs after much growth.
/// </param>
/// <param name="time">Measures the remedies.</param>
internal sealed class OwnMemoryGuard(
    long ownBytesMax,
    Func<long> ownBytes,
    IReadOnlyList<Action> remedies,
    TimeProvider time
)
{
    /// <summary>
    /// One thread frees the blocks of the cache, and another takes new ones from another arena. So a member can grow
    /// although its need does not.
    /// </summary>
    private const long GrowthBytesMax = 64L << 20;

    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(500);

    private Instant _due;
    private long _afterRemedies;

    /// <summary>
    /// RssAnon, from statm in proc(5): the resident pages, less those of files. Zero where the system does not tell.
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

        // They delay raft's tick, so they get at most a tenth of the time.
        var rest = 10 * time.GetElapsedTime(started);
        _due = now + (rest > _period ? rest : _period);
    }
}
