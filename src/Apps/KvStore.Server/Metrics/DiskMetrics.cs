using KvStore.Api;
using KvStore.Grpc;
using KvStore.Platform;

namespace KvStore.Server;

/// <summary>
/// Publishes how full the disks of the member's directories are. For a hanging disk, the last values are shown.
/// Thread-safe.
/// </summary>
internal sealed class DiskMetrics(IFileSystem files, IEnumerable<string> directories)
{
    private static readonly TimeSpan _readTimeout = TimeSpan.FromMilliseconds(200);

    private readonly BackgroundRead<Dictionary<string, DiskSpace>> _disks = new(
        _ => Measure(files, directories),
        _readTimeout
    )
    {
        Last = [],
    };

    public Task RefreshAsync() => _disks.RefreshAsync(CancellationToken.None).AsTask();

    /// <summary>Null if the disk of this directory fails or hangs.</summary>
    public async Task<long?> MeasureFreeBytesAsync(string directory)
    {
        var isFresh = await _disks.RefreshAsync(CancellationToken.None);
        return isFresh && _disks.Last!.TryGetValue(directory, out var disk) ? disk.FreeBytes : null;
    }

    public void WriteTo(PrometheusText text)
    {
        Write(MetricTable.DiskFreeBytes, static disk => disk.FreeBytes);
        Write(MetricTable.DiskSizeBytes, static disk => disk.TotalBytes);
        Write(MetricTable.DiskFreeInodes, static disk => disk.FreeInodes);
        Write(MetricTable.DiskInodes, static disk => disk.TotalInodes);

        void Write(Metric metric, Func<DiskSpace, long> figure)
        {
            text.Family(metric);
            foreach (var (directory, disk) in _disks.Last!)
                text.Sample(PrometheusText.Label("directory", directory), figure(disk));
        }
    }

    private static Dictionary<string, DiskSpace> Measure(IFileSystem files, IEnumerable<string> directories)
    {
        var disks = new Dictionary<string, DiskSpace>();
        foreach (var directory in directories)
        {
            try
            {
                disks[directory] = files.SpaceOf(directory);
            }
            catch (StorageException)
            {
                // Skip this disk and keep the scrape working: metrics matter most when a disk has failed.
            }
        }

        return disks;
    }
}
