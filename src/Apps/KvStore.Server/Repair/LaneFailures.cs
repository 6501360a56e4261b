using KvStore.Node;
using KvStore.Platform;
using Serilog;

namespace KvStore.Server;

/// <summary>
/// Decides what follows the exception that has ended a lane. Usually the process ends. But if damage in the store keeps
/// the member from applying its log, the next process would fail at the same entry. So such a member stops within its
/// process, and fetches a store first. Any thread.
/// </summary>
internal sealed class LaneFailures(KnownDamage damage, Func<bool> mayHaveDonor, ILogger logger)
{
    private readonly TaskCompletionSource<StorageException> _breakdown = new(
        TaskCreationOptions.RunContinuationsAsynchronously
    );

    /// <summary>Completes if the member must be stopped, and cannot start again with its store.</summary>
    public Task<StorageException> Breakdown => _breakdown.Task;

    public void OnFailed(string lane, Exception exception)
    {
        if (damage.Explain(lane, exception) is not { } cause)
            MemberProcess.Crash(logger, lane, exception);
        else if (MayHaveDonor())
            _breakdown.TrySetResult(cause);
        else
            MemberProcess.Crash(logger, lane, new StorageException($"{cause.Message}; {Remedies.SaveReadableKeys}"));
    }

    private bool MayHaveDonor()
    {
        try
        {
            return mayHaveDonor();
        }
        catch (StorageException)
        {
            return false;
        }
    }
}
