using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Wraps a lane that writes the store. If the store's damage ends that lane, its exception says so
/// (<see cref="StorageException.IsStoreDamage"/>), and <see cref="RepairRules.Decide"/> says what follows.
/// </summary>
internal sealed class StoreWriter<TMessage>(ILaneHandler<TMessage> lane, KnownDamage damage) : ILaneHandler<TMessage>
{
    public bool PostsLast => lane.PostsLast;

    public void Handle(ReadOnlySpan<TMessage> batch)
    {
        try
        {
            lane.Handle(batch);
        }
        catch (StorageException failed) when (failed.MayBeDamage && damage.Cause is not null)
        {
            var message = $"the log cannot be applied to the damaged store: {failed.Message}";
            throw new StorageException(failed.Failure, message, failed) { IsStoreDamage = true };
        }
    }
}
