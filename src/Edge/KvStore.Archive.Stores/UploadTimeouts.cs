using System.Collections.Concurrent;

namespace KvStore.Archive.Stores;

/// <summary>
/// Chooses the timeout of each upload. A lost upload must be retried soon, because all later changes wait for it, but a
/// slow link needs time. So only a first attempt has a short timeout, based on the last upload to the same folder. Any
/// thread.
/// </summary>
internal sealed class UploadTimeouts
{
    /// <summary>The duration of the last upload to each folder; null after a timeout.</summary>
    private readonly ConcurrentDictionary<string, TimeSpan?> _lastTook = new(StringComparer.Ordinal);

    /// <summary>
    /// The shortest timeout. Together with the writer's backoff, a retry begins within three seconds.
    /// </summary>
    public TimeSpan ShortMin { get; set; } = TimeSpan.FromSeconds(2.3);

    public TimeSpan For(string name, TimeSpan most) =>
        _lastTook.GetValueOrDefault(FolderOf(name), TimeSpan.Zero) is { } last
            ? TimeSpan.FromTicks(Math.Min(Math.Max(ShortMin.Ticks, 2 * last.Ticks), most.Ticks))
            : most;

    /// <summary>Records how long an upload took; null if it timed out.</summary>
    public void OnEnded(string name, TimeSpan? took) => _lastTook[FolderOf(name)] = took;

    private static string FolderOf(string name) => name[..(name.LastIndexOf('/') + 1)];
}
