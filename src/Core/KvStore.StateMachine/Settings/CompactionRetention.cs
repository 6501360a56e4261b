using KvStore.Protocol.Settings;

namespace KvStore.StateMachine;

/// <summary>
/// What automatic compaction keeps: the versions of a time, or a number of revisions. At most one figure is above zero.
/// The default value keeps all versions.
/// </summary>
public readonly record struct CompactionRetention(TimeSpan Time, long Revisions)
{
    public static CompactionRetention Of(Retention message) =>
        new(TimeSpan.FromMilliseconds(message.Milliseconds), message.Revisions);

    public Retention ToMessage() => new() { Milliseconds = (long)Time.TotalMilliseconds, Revisions = Revisions };
}
