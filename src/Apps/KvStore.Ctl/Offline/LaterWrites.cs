using KvStore.Archive;
using KvStore.Platform;
using KvStore.Primitives;

namespace KvStore.Ctl;

/// <summary>
/// Warns if an archive's last state is restored over a member that has later writes. An operator who chooses an earlier
/// moment gives those up on purpose.
/// </summary>
internal static class LaterWrites
{
    public static void Warn(Invocation call, QueueHandover waiting, ulong history, Revision restored)
    {
        try
        {
            var queued = waiting.HighestRevision(history);
            if (queued > restored)
                call.Errors.Write(
                    $"warning: this restore ends at revision {restored}, but the member's old data has writes up to revision {queued} at least; "
                        + "to keep them, start no restored member, put the old folder `member` back, and run `kvctl member recover`\n"
                );
        }
        catch (StorageException failed)
        {
            call.Errors.Write(GoText.Of($"warning: the member's old data may have later writes: {failed.Message}\n"));
        }
    }
}
