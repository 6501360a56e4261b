using KvStore.Primitives;

namespace KvStore.Node;

/// <summary>
/// Runs an action once, before this process writes its first vote or entry to the log. A takeover of etcd's data
/// directory becomes final then (T-2). Owned by the Log lane.
/// </summary>
/// <remarks>
/// A higher term or commit index alone promises nothing, so it may be forgotten. Converted members that wait for the
/// others learn both from each other, and must still be able to go back to etcd.
/// </remarks>
internal sealed class FirstPromise(HardState restored, Action? action)
{
    private Action? _action = action;

    public void Before(LogMessage.Append append)
    {
        if (_action is null || (append.Entries.Length == 0 && !IsNewVote(append.HardState)))
            return;
        _action();
        _action = null;
    }

    private bool IsNewVote(HardState? written) =>
        written is { Vote.IsNone: false } state && (state.Term, state.Vote) != (restored.Term, restored.Vote);
}
