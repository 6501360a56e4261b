using System.Globalization;
using System.Linq;
using System.Text;
using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// The times of a member's recent repairs, for <see cref="RepairRules.RefusalToRepair"/>. Only a store that is about to
/// be installed counts. Any thread may read the count.
/// </summary>
/// <remarks>The file has a line for each repair, with its Unix time in seconds. Other lines are ignored.</remarks>
public sealed class RepairRecord(IFileSystem files, NodeOptions options, Func<DateTimeOffset> wallClock)
{
    private const int FileBytesMax = 1024;

    /// <summary>The scrub may need a day to find damage, so a period has room for several repairs.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromDays(7);

    private volatile long[] _times = [];

    public string Path { get; } = options.StoreDirectory + "/repairs";

    /// <summary>The repairs of the last week, as of the last <see cref="Load"/>.</summary>
    public int Count => Recent().Count();

    public void Load()
    {
        var bytes = new byte[FileBytesMax];
        try
        {
            using var file = files.Exists(Path) ? files.Open(Path) : null;
            var lines = Encoding.ASCII.GetString(bytes, 0, file?.ReadAt(0, bytes) ?? 0).Split('\n');
            _times = [.. lines.Select(TimeOf).OfType<long>()];
        }
        catch (StorageException)
        {
            // An unreadable record must stop neither a start nor a repair.
        }
    }

    public void Add()
    {
        _times = [.. Recent(), wallClock().ToUnixTimeSeconds()];
        var lines = _times.Select(static time => time.ToString(CultureInfo.InvariantCulture) + "\n");
        using var file = files.Create(Path);
        file.WriteAt(0, Encoding.ASCII.GetBytes(string.Concat(lines)));
        file.Sync();
    }

    /// <summary>A time in the future counts only for a period, in case the clock was wrong.</summary>
    private IEnumerable<long> Recent() =>
        _times.Where(time => Math.Abs(wallClock().ToUnixTimeSeconds() - time) < _period.TotalSeconds);

    private static long? TimeOf(string line) =>
        long.TryParse(line, NumberStyles.None, CultureInfo.InvariantCulture, out var time) ? time : null;
}
