using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Counts how often the store has failed a start or a lane of one process, for <see cref="RepairRules.Decide"/>. Owned
/// by the thread that starts and stops the member.
/// </summary>
public sealed class FailedStarts
{
    private int _inARow;

    /// <summary>True if the store has failed in this process. The next start must then scrub it at once.</summary>
    public bool IsStoreSuspected => _inARow > 0;

    /// <param name="failure">What has ended the start or the lane.</param>
    /// <param name="served">How long the member has run after its start. Zero if the start has failed.</param>
    /// <param name="mayHaveDonor">The result of <see cref="StorelessNode.MayHaveDonor"/>.</param>
    public AfterFailure Add(StorageException failure, TimeSpan served, bool mayHaveDonor)
    {
        var earlier = RepairRules.FailuresInARow(_inARow, served);
        _inARow = earlier + 1;
        return RepairRules.Decide(failure, earlier, mayHaveDonor);
    }

    /// <summary>Call this after a fetched store was installed, or was found not to fit.</summary>
    public void OnFetched() => _inARow = 0;
}
