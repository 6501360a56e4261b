using System.Collections.Concurrent;

namespace KvStore.Archive.Stores;

/// <summary>
/// How long an upload waits for its answer. One that gets none must be repeated soon, because all later changes wait
/// for it. But a slow link must still carry it. So only a first attempt has a short limit, which follows the last
/// upload to the same folder. Any thread.
/// </summary>
internal sealed class UploadTimeouts
{
    /// <summary>Null after an upload without an answer.</summary>
    private readonly ConcurrentDictionary<string, TimeSpan?> _lastTook = new(StringComparer.Ordinal);

    /// <summary>With the writer's pause after a failure, the repetition begins within three seconds.</summary>
    public TimeSpan ShortMin { get; set; } = TimeSpan.FromSeconds(2.3);

    public TimeSpan For(string name, TimeSpan most) =>
        _lastTook.GetValueOrDefault(FolderOf(name), TimeSpan.Zero) is { } last
            ? TimeSpan.FromTicks(Math.Min(Math.Max(ShortMin.Ticks, 2 * last.Ticks), most.Ticks))
            : most;

    /// <param name="name">The object.</param>
    /// <param name="took">Null if there was no answer in time.</param>
    public void OnEnded(string name, TimeSpan? took) => _lastTook[FolderOf(name)] = took;

    private static string FolderOf(string name) => name[..(name.LastIndexOf('/') + 1)];
}
