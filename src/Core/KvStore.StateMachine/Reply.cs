using KvStore.Primitives;
using KvStore.Protocol;

namespace KvStore.StateMachine;

/// <summary>The result of one applied command, for the call that waits for it. Immutable, including its body.</summary>
public readonly record struct Reply
{
    /// <summary>The id of the waiting call, or none.</summary>
    public RequestId Request { get; init; }

    /// <summary>
    /// Null if the command succeeded. Otherwise it changed nothing, unless the code is Unavailable, DeadlineExceeded or
    /// Canceled.
    /// </summary>
    public EtcdError? Error { get; init; }

    /// <summary>
    /// The encoded response message without its header (field 1 of every response), which the sender of the response
    /// adds. Empty if there is an <see cref="Error"/>.
    /// </summary>
    public ReadOnlyMemory<byte> Body { get; init; }

    /// <summary>The store's revision after the command, for the response header.</summary>
    public Revision Revision { get; init; }

    /// <summary>
    /// If not zero, the caller of a physical compaction gets its answer only when the removal of old versions has
    /// reached this revision (<c>CompactionSweep.Finished</c>) and the store is flushed.
    /// </summary>
    public Revision AnswerAfterSweepOf { get; init; }

    /// <summary>True if the entry was already applied before (a replay after a restart) and was skipped.</summary>
    public bool Skipped { get; init; }

    public static Reply Done(RequestId request) => new() { Request = request };

    public static Reply Refused(RequestId request, EtcdError error) => new() { Request = request, Error = error };
}
