using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Tells damage of a member's store from other failures of a start (<see cref="StorageException.IsStoreDamage"/>). The
/// caller must let a failure of the log take precedence.
/// </summary>
internal sealed class StoreDamage(IOrderedStoreProvider stores, string path)
{
    /// <summary>Runs work that uses no other files than the store's.</summary>
    public T Watch<T>(Func<T> work)
    {
        try
        {
            return work();
        }
        catch (StorageException failed) when (failed.MayBeDamage)
        {
            throw Of(failed.Message, failed);
        }
    }

    /// <inheritdoc cref="Watch{T}"/>
    public void Watch(Action work) =>
        Watch(() =>
        {
            work();
            return true;
        });

    /// <summary>
    /// The message also names the store's manifest: if that is cut, it lists files that are gone, or too few files.
    /// </summary>
    public StorageException Of(string problem, StorageException? cause = null)
    {
        if (stores.FindMalformedTable(path) is { } table && !problem.Contains(table, StringComparison.Ordinal))
            problem = $"{table} is damaged: {problem}";
        var manifest = stores.ManifestOf(path);
        var message = problem.Contains(manifest, StringComparison.Ordinal)
            ? problem
            : $"{problem} (the store's files are listed in {manifest})";
        return new StorageException(cause?.Failure ?? StorageFailure.Corrupt, message, cause) { IsStoreDamage = true };
    }
}
