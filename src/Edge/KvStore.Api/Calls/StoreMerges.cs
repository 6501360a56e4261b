using KvStore.Node;
using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Api;

/// <summary>
/// Merges the store's files on its own thread. One merge answers all calls that waited when it began. Thread-safe.
/// </summary>
internal sealed class StoreMerges(IKvNode node, PendingCalls calls)
{
    private readonly Lock _lock = new();
    private readonly HashSet<RequestId> _waiting = [];
    private bool _isRunning;

    public void Add(RequestId id)
    {
        lock (_lock)
        {
            _waiting.Add(id);
            if (_isRunning)
                return;
            _ = Grpc.BlockingWork.RunAsync(Run);
            _isRunning = true;
        }
    }

    /// <summary>Call this when a call has ended, so that no merge runs for it.</summary>
    public void Remove(RequestId id)
    {
        lock (_lock)
            _waiting.Remove(id);
    }

    private void Run()
    {
        while (TakeWaiting() is { Length: > 0 } answered)
        {
            // Skip the merge if no call still waits, as when the server is stopping.
            var error = answered.Any(calls.IsAwaited) ? Merge() : null;
            foreach (var id in answered)
                calls.Complete(id, new Reply { Request = id, Error = error });
        }
    }

    private RequestId[] TakeWaiting()
    {
        lock (_lock)
        {
            RequestId[] taken = [.. _waiting];
            _waiting.Clear();
            _isRunning = taken.Length > 0;
            return taken;
        }
    }

    private EtcdError? Merge()
    {
        try
        {
            node.MergeStore();
            return null;
        }
        catch (StorageException failed)
        {
            return failed.Failure == StorageFailure.NoSpace
                ? KvStoreErrors.NoSpaceForMerge(failed.Message)
                : KvStoreErrors.MergeFailed(failed.Message);
        }
        catch (ObjectDisposedException)
        {
            // The store was closed during the merge. Either the server is stopping and the caller already has that
            // error, or a received snapshot replaced the store.
            return null;
        }
        catch (Exception failed)
        {
            // For example, out of memory. The thread must survive to serve later calls.
            return KvStoreErrors.MergeFailed(failed.Message);
        }
    }
}
