using KvStore.Primitives;

namespace KvStore.Archive;

/// <summary>
/// Delays a job of <see cref="ArchiveUpkeep"/> (writing a full backup, or merging objects) after the job found the
/// archive store full. The backoff doubles, because each attempt fills the store for a moment.
/// </summary>
internal sealed class FullStoreBackoff(ArchiveOptions options, string what)
{
    private Instant _until = new(long.MinValue);
    private TimeSpan _length;
    private string? _problem;

    /// <summary>Why the job is backing off; null if it may run.</summary>
    public string? ProblemAt(Instant now) => now < _until ? _problem : null;

    public string Begin(Instant now, string cause)
    {
        var doubled = Math.Max(2 * _length.Ticks, options.UpkeepInterval.Ticks);
        _length = TimeSpan.FromTicks(Math.Min(doubled, options.FullStoreBackoffMax.Ticks));
        _until = now + _length;
        _problem =
            $"the store has no room for {what}: {cause}; the next attempt comes within {Math.Ceiling(_length.TotalMinutes)} minutes";
        return _problem;
    }

    public void Reset() => _length = TimeSpan.Zero;
}
