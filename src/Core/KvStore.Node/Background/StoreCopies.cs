using KvStore.Platform;
using KvStore.Primitives;
using KvStore.Protocol;
using KvStore.StateMachine;

namespace KvStore.Node;

/// <summary>Copies of the store for callers. Each copy keeps the store's files on disk until it is returned.</summary>
internal sealed class StoreCopies(
    NodeOptions options,
    StoreCatalog catalog,
    Func<bool> isOutvoted,
    IReplies<Reply> replies
)
{
    private readonly List<StoreCopy> _out = [];

    public void Make(RequestId request, StoreCopy copy, OpenStore of)
    {
        // Skip the copy, which takes several syncs, if the caller has stopped waiting. Requests from the continuous
        // backup have no request ID, and are never skipped.
        if (!request.IsNone && !options.Applier.IsAwaitedHere(request))
            return;
        if (isOutvoted())
        {
            copy.Failure = "its data differs from the majority's";
            replies.Complete(request, Reply.Refused(request, KvStoreErrors.Outvoted));
            return;
        }

        if (_out.Count >= options.StoreCopiesMax)
        {
            replies.Complete(request, Reply.Refused(request, Overload.StoreCopies.Error));
            return;
        }

        // Without hard links, a copy takes as long as writing the whole store.
        if (!request.IsNone)
            replies.Prolong(request);
        if (catalog.TryCopy(of.Store, out var failed) is not { } made)
        {
            copy.Failure = failed!.Message;
            var error =
                failed.Failure == StorageFailure.NoSpace
                    ? KvStoreErrors.NoSpaceForCopy(failed.Message)
                    : KvStoreErrors.CopyFailed(failed.Message);
            replies.Complete(request, Reply.Refused(request, error));
            return;
        }

        (copy.Path, copy.Store) = made;
        _out.Add(copy);
        replies.Complete(request, Reply.Done(request));
    }

    /// <summary>
    /// Closes and deletes a copy. Every caller gives its copy back, so this also accepts one that was refused.
    /// </summary>
    public void GiveBack(StoreCopy copy)
    {
        if (!_out.Remove(copy))
            return;
        copy.Store!.Dispose();
        catalog.Discard(copy.Path);
    }

    public void Close()
    {
        foreach (var copy in _out)
            copy.Store!.Dispose();
    }
}

/// <summary>
/// A copy of the member's store for one caller outside of the lanes (the Snapshot rpc). The Background lane sets the
/// store before it answers. Then only the caller reads it, until it returns the copy.
/// </summary>
public sealed class StoreCopy
{
    internal string Path { get; set; } = "";

    /// <summary>The copied store; null until the request is answered without an error.</summary>
    public IOrderedStore? Store { get; internal set; }

    /// <summary>Why copying has failed, for a caller without a request ID, which gets no answer.</summary>
    public string? Failure { get; internal set; }
}
