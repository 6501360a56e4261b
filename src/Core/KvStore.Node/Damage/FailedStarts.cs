using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Counts how often the store has failed a start or a lane of one process, for <see cref="RepairRules.Decide"/>. Owned
/// by the thread that starts and stops the member.
/// </summary>
public sealed class FailedStarts
{
    private readonly List<StorageException> _inARow = [];

    /// <summary>True if the store has failed in this process. The next start must then scrub it at once.</summary>
    public bool IsStoreSuspected => _inARow.Count > 0;

    /// <param name="failure">What has ended the start or the lane.</param>
    /// <param name="hadRecovered">The result of <see cref="RepairRules.HadRecovered"/>.</param>
    /// <param name="mayHaveDonor">The result of <see cref="StorelessNode.MayHaveDonor"/>.</param>
    public AfterFailure Add(StorageException failure, bool hadRecovered, bool mayHaveDonor)
    {
        if (hadRecovered)
            _inARow.Clear();
        var decision = RepairRules.Decide(failure, _inARow, mayHaveDonor);
        _inARow.Add(failure);
        return decision;
    }

    /// <summary>Call this after a fetched store was installed, or was found not to fit.</summary>
    public void OnFetched() => _inARow.Clear();
}
