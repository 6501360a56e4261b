using KvStore.Platform;

namespace KvStore.Node;

/// <summary>
/// Follows the runs of a member within one process, and says by <see cref="RepairRules.Decide"/> what comes after each
/// failure of its store. Owned by the thread that starts and stops the member.
/// </summary>
public sealed class FailedStarts
{
    private readonly List<StorageException> _inARow = [];
    private KnownDamage? _damage;

    /// <summary>Call this before each start. If the store has failed in this process, it is scrubbed at once.</summary>
    public void OnStarting(KnownDamage damage)
    {
        _damage = damage;
        if (_inARow.Count > 0)
            damage.AskForPass();
    }

    /// <param name="failure">What has ended the start or the lane.</param>
    /// <param name="served">How long the member has run after its last start. Zero if that start has failed.</param>
    /// <param name="files">The member's disk.</param>
    /// <param name="options">The member's directories.</param>
    public AfterFailure Add(StorageException failure, TimeSpan served, IFileSystem files, NodeOptions options)
    {
        if (RepairRules.HadRecovered(served, _damage is { WasScrubbed: true }))
            _inARow.Clear();
        var mayHaveDonor = failure.IsStoreDamage && StorelessNode.MayHaveDonor(files, options);
        var decision = RepairRules.Decide(failure, _inARow, mayHaveDonor);
        _inARow.Add(failure);
        return decision;
    }

    /// <summary>Call this after a fetched store was installed, or was found not to fit.</summary>
    public void OnFetched() => _inARow.Clear();
}
